package vos

import (
	"regexp"
	"strings"
)

// NoTransfer follows the ID in the mark of [WithRow] if the account's last move has booked no payment, although an
// earlier move has booked one.
const NoTransfer = ", no transfer"

var (
	rowMark      = regexp.MustCompile(` ?\[VOS3000 id (-?\d+(?:` + NoTransfer + `)?)\]`)
	privateTable = regexp.MustCompile(`^private-\d+$`)
)

// WithRow adds an account's ID in the table e_customer to its note, as in "[VOS3000 id 17]". Unlike the account's name,
// this ID cannot be changed in VOS3000. An empty ID adds nothing.
func WithRow(note, row string) string {
	switch {
	case row == "":
		return note
	case note != "":
		note += " "
	}
	return note + "[VOS3000 id " + row + "]"
}

// CutRow is the inverse of [WithRow].
func CutRow(note string) (rest, row string) {
	match := rowMark.FindStringSubmatch(note)
	if match == nil {
		return note, ""
	}
	return strings.Replace(note, match[0], "", 1), match[1]
}

// PrivateTable returns the name of the rate table for the private rate group with the given ID in e_feerategroup.
func PrivateTable(row string) string { return "private-" + row }

// MergedTable returns the name of the rate table that combines the named account's rate group with its private rates.
func MergedTable(account string) string { return account + "-rates" }

// HasPrivateRates reports whether the rate table with the given ID holds imported private rates of the named account.
func HasPrivateRates(account, table string) bool {
	return table == ID(MergedTable(account)) || privateTable.MatchString(table)
}
