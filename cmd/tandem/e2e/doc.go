// Package e2e is the acceptance test of the product. It runs the real binary as three processes on loopback, and sets
// them up through the command line. SIPp plays the customers and the carriers.
//
// The tests observe a cluster as a user would, through SIP, the API and the command line, and never look inside a
// process. They recompute each charge from SIPp's observations and the CDR fields, without using the product's own
// arithmetic.
//
// The signalling rules are tested by a matrix. Each row is a SIP ladder diagram in testdata/matrix, and is run over
// both UDP and TCP. A row specifies the messages that each side sees, the CDR and the charge.
//
//	make e2e
//	make matrix ROW=hold
//	go test -tags e2e -run TestLeaderKilled -v ./cmd/tandem/e2e
//	make full E2E=TestSurvive
package e2e
