package fsm

// Administrative says whether commands of a kind are what operators ask for, and not
// what nodes report of calls, phones and each other.
func (k Kind) Administrative() bool {
	switch k {
	case KindPutAccount, KindDeleteAccount, KindTopUp, KindPutMappingGateway, KindPutRoutingGateway, KindDeleteGateway,
		KindPutRateTable, KindDeleteRateTable, KindImportRates, KindActivateRates, KindSetParameter, KindPutBlacklistEntry, KindDeleteBlacklistEntry,
		KindPutNumberList, KindDeleteNumberList, KindPutToken, KindDeleteToken, KindRaiseFeatureLevel, KindSetDrain,
		KindRemoveMember, KindAdmitMember, KindForgetDays, KindPutPackage, KindDeletePackage, KindBuyPackage, KindPutPhone, KindDeletePhone,
		KindSetRate, KindRollbackRates, KindPutCalendar, KindDeleteCalendar,
		KindChange, KindCompare:
		return true
	}
	return false
}

// Asked returns the administrative command that cmd carries, as it is or within a
// [Change], the name of what it is about, and the id of the token that it was asked for
// with; empty: none is known.
func (cmd *Command) Asked() (body Body, object, author string) {
	if cmd.Key != "" {
		author = tokenOf(cmd.Key)
	}
	body = cmd.Body
	if c, ok := body.(*Change); ok {
		author = c.By.Token
		if _, do, err := DecodeBody(c.Do); err == nil {
			body = do
		}
	}
	if rates, ok := body.(*ImportRates); ok {
		return body, rates.Table, author
	}
	return body, subjectOf(body).ID, author
}
