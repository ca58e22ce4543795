package core

import "strings"

// Command returns the CLI command that manages the entity, and the flags that the command needs. For example, a
// routing gateway has the command "gateway" and the flags " --role routing".
func (e *Entity) Command() (command, flags string) {
	if role, ok := strings.CutSuffix(e.Name(), " gateway"); ok {
		return "gateway", " --role " + role
	}
	switch e.Kind {
	case SubjectPackage, SubjectSubscription:
		return "account " + e.Name(), ""
	case SubjectArea, SubjectLookup:
		return "number " + e.Name(), ""
	case SubjectDID:
		return "did", ""
	case SubjectDomain:
		return "phone domain", ""
	case SubjectSigningKey:
		return "number signing-key", ""
	case SubjectTrustList:
		return "number trust-list", ""
	case SubjectMenu:
		return "number menu", ""
	case SubjectAccessNumber:
		return "number access", ""
	case SubjectBoundNumber:
		return "number bound", ""
	case SubjectCardBatch:
		return "account card batch", ""
	case SubjectTimeRule:
		return "gateway time-rule", ""
	case SubjectHeaderRule:
		return "gateway header-rule", ""
	case SubjectCalendar:
		return "rate calendar", ""
	case SubjectExchangeRate:
		return "rate currency history", ""
	case SubjectNetworkList:
		return "fraud network", ""
	case SubjectChannel:
		return "alarm channel", ""
	case SubjectLetterhead:
		return "report letterhead", ""
	case SubjectPaymentProvider:
		return "account payment-provider", ""
	case SubjectIdentityProvider:
		return "user identity-provider", ""
	case SubjectCertificate:
		return "cluster certificate", ""
	case SubjectSink:
		return "cdr sink", ""
	case SubjectFont:
		return "invoice font", ""
	case SubjectSound:
		return "calls sound", ""
	case SubjectToken, SubjectRole:
		return "user " + e.Name(), ""
	}
	return e.Name(), ""
}
