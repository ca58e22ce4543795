package migrate

import (
	"path"
	"slices"
	"strings"
)

// required maps each translated table to the columns without which its rows would be misread.
var required = map[string]string{
	"e_customer":              "id account type money limitmoney locktype feerategroup_id",
	"e_customerdetail":        "customer_id",
	"e_feerategroup":          "id name",
	"e_feerate":               "id feerategroup_id feeprefix areacode fee period locktype",
	"e_feeratesection":        "feerate_id position fee time",
	"e_feerate_update":        "id feerategroup_id feeprefix areacode fee period udpatetime updatetype",
	"e_feeratesection_update": "feerate_update_id position fee time",
	"e_areacode":              "areacode",
	"e_gatewaygroup":          "name",
	"e_gatewaymapping":        "id name customer_id remoteips locktype",
	"e_gatewaymappingsetting": "gatewaymapping_id",
	"e_gatewayrouting":        "id name clearingcustomer_id prefix protocol remoteips locktype",
	"e_gatewayroutingsetting": "gatewayrouting_id",
	"e_phone":                 "id e164 customer_id",
	"e_phonesetting":          "phone_id",
	"e_limit_e164_group":      "id name",
	"e_limit_e164":            "limit_e164_group_id e164",
	systemList:                "e164",
	"e_suite":                 "id name rentperiod renttype rentfee",
	"e_gifttime":              "suite_id gifttime",
	"e_feeratebytime":         "suite_id",
	"e_suiteorder":            "id suite_id customer_id",
	"e_currentsuite":          "customer_id suiteoderid expiretime",
}

// companions maps a table to the table without which its lists would look empty, or its orders unpaid.
var companions = map[string]string{"e_limit_e164_group": "e_limit_e164", "e_suiteorder": "e_currentsuite"}

// These lists hold names and patterns, in the syntax of [path.Match].
const (
	// essentialTables exist in every VOS3000 database. A dump without one of them has lost prices or restrictions.
	essentialTables = "e_customer e_feerategroup e_feerate e_feeratesection e_gatewaymapping e_gatewayrouting"
	cdrColumns      = "flowno customeraccount agentaccount calleee164 starttime holdtime feetime fee agentfee"

	// logTables hold history and the state of the servers.
	logTables = `e_cdr* e_*_cdr* e_report* e_syslog* e_userlogin e_alarm_current e_alarm_history e_consumption e_payhistory
		e_conference_record e_othermaxid e_autoclean e_equipment e_mbx e_phoneservice e_currentgifttime`

	// harmlessTables hold separate services, or data that takes effect only through a column of a translated table.
	harmlessTables = `e_aas_* e_activephonecard e_alarm_setting e_bindede164 e_calendar* e_cc_* e_citycode e_conference* e_dns
		e_ims_* e_interfaceagent e_ivr* e_language e_lerg e_mobilearea e_moconfig e_moexternal e_motimer e_phonecard
		e_*phonebook e_terminal_black_list_policy e_user* e_web_access_control r_cc_* r_*_privileges r_customer_e164ranges`

	// bookkeepingColumns hold keys, counters and timestamps. The type of a rate matters only together with calllevel.
	bookkeepingColumns = `
		*.id *.user_id *.mbx_id *.phonebookserialid *.traceendtime e_customer.starttime e_customer.lastupdatetime
		e_customer.todayconsumption e_customer.workday e_customer.feetimeaverage e_customer.feetimeaveragenonwork
		e_customer.feetimedays e_customer.feetimedaysnonwork e_customer.feetimetoday e_customerdetail.nextreporttime
		e_feerate*.type e_feerate*.ivrperiod e_feerategroup.privilege e_phone.monthconsumption`

	// harmlessColumns hold descriptions, web logins, prompts, route order, failover and signalling options.
	harmlessColumns = `
		*.memo *.customerpassword *.phonebooklimit *.language e_customer.password
		e_customerdetail.* e_areacode.* e_feerate*.ivrfee e_gatewaymapping.priority
		e_gateway*.password *.localip *.signalportlocal e_phonesetting.signalport *.dtmf* *.q931* *.h323codecs
		*.sipcodecs *.h323g729sendmode *.sipg729sendmode *.sipg729annexb *.sipg723annexa *.bitsofh323config
		*.bitsofsipconfig *.callfailedsipcode *.callfailedq931causevalue *.sipresponseaddressmethod
		*.siprequestaddressmethod *.sipremoteringsignal *.sipremotepartyidscreen *.sipe164displayfrom
		*.sipe164displaytype *.sipprivacytype *.sipppreferredidentitytype *.sippassertedidentitytype *.sipextraheader
		*.sipinvitecode *.mediacheckdirection *.calculatequality *.timeoutsetup *.timeoutcallproceeding
		*.timeoutcallredirect *.timeoutcallproceedingolc *.timeoutalerting *.timeoutinvite *.timeouttrying
		*.timeoutsessionprogresssdp *.timeoutsessionprogress *.timeoutringing *.stopswitchafterolc *.stopswitchaftersdp
		*.stopswitchafterrtpstart *.stopswitchafteruserbusy *.stopswitchsipcodes *.switchuntilconnect
		*.tryprotectroutedelay *.firstroutepolicy *.secondroutepolicy *.leastcostrouting *.scheduledpriority
		*.maxcallrateunit *.enablecalltransfer *.enablephonedisplay *.usecallerphonedisplay *.localalertingsound
		*.remotealertingpassthrough *.indicationcallfailed *.indicationcallremaintime *.accountindicationmethod
		*.callforwardcaller *.displaycallinshorte164 *.voicemailcheckpassword *.voicemailmaxnumber *.voicemailexpireday
		*.voicemailaudiotype *.calltransfernormaldisplay *.calltransferaskdisplay`
)

// class says what it means if the translation does not read a column that has a value.
type class uint8

const (
	significant class = iota // the value is reported and disables its object
	harmless                 // the value is reported
	bookkeeping              // the value is not a setting
)

func classOf(table, column string) class {
	switch name := table + "." + column; {
	case listed(bookkeepingColumns, name):
		return bookkeeping
	case listed(harmlessColumns, name):
		return harmless
	}
	return significant
}

func listed(patterns, name string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		ok, err := path.Match(pattern, name)
		return ok && err == nil
	})
}
