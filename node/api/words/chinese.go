package words

import (
	"cmp"
	"slices"
	"strings"
)

// chinese gives the English term for the Chinese terms of the console. The manual and the descriptions of screens are in English.
var chinese = map[string]string{
	"客户": "customer", "运营商": "carrier", "供应商": "carrier", "代理商": "reseller", "账户": "account", "余额": "balance",
	"对接网关": "mapping gateway", "落地网关": "routing gateway", "网关": "gateway", "中继": "trunk", "路由": "route", "话机": "phone",
	"前缀": "prefix", "号码": "number", "主叫": "caller", "被叫": "callee", "地区": "area", "费率表": "rate table", "费率": "rate",
	"价格": "price", "套餐": "package", "汇率": "exchange rate", "话单": "cdr", "通话": "call", "呼叫": "call", "录音": "recording",
	"充值": "payment", "缴费": "payment", "付款": "payment", "退款": "refund", "发票": "invoice", "账单": "statement", "透支": "credit",
	"利润": "profit", "报表": "report", "对账": "reconcil", "税": "tax", "告警": "alarm", "黑名单": "blacklist", "白名单": "whitelist",
	"欺诈": "fraud", "语音菜单": "voice menu", "电话卡": "calling card", "编解码": "codec", "注册": "regist", "用户": "user",
	"密码": "password", "权限": "permission", "角色": "role", "令牌": "token", "邀请": "invit", "邮件": "mail", "审计": "audit",
	"撤销": "undo", "参数": "parameter", "集群": "cluster", "节点": "node", "备份": "backup", "恢复": "restore", "升级": "upgrad",
	"证书": "certificate", "时区": "time zone", "导入": "import", "导出": "export", "保留": "retention", "故障切换": "failover",
}

// inEnglish replaces the Chinese terms in a query, the longest first. Chinese has no spaces between its words.
func inEnglish(query string) string {
	var terms []string
	for term := range chinese {
		if strings.Contains(query, term) {
			terms = append(terms, term)
		}
	}
	slices.SortFunc(terms, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	for _, term := range terms {
		query = strings.ReplaceAll(query, term, " "+chinese[term]+" ")
	}
	return query
}
