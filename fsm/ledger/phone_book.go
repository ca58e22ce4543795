package ledger

import (
	"fmt"
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// maxPhoneBook is the maximum number of entries in a phone book. The limit is low because every call causes its account
// record, including the phone book, to be hashed again.
const maxPhoneBook = 200

// PhoneBookEntry lets the callers of an account dial a short number in place of a full number.
type PhoneBookEntry struct{ Short, Number, Name string }

var phoneBook = schema.List(schema.Object("PhoneBookEntry", ":", 2, describePhoneBookEntry), maxPhoneBook).Checked(checkPhoneBook)

func describePhoneBookEntry(e *PhoneBookEntry, d *schema.Description) {
	schema.Add(d, 1, "short", &e.Short, core.DigitText, "Number that the caller dials").
		Label("Short number").Example("11").Required()
	schema.Add(d, 2, "number", &e.Number, core.DigitText, "Number that is called instead").
		Label("Full number").Example("442079460000").Required()
	schema.Add(d, 3, "name", &e.Name, core.ShortText, "The name of the person or company that has this number").
		Label("Contact name").Example("Head office")
}

func checkPhoneBook(book []PhoneBookEntry) error {
	for i, e := range book {
		if e.Short == "" || e.Number == "" {
			return fmt.Errorf("entry %d needs a short number and a full number", i+1)
		}
		if slices.ContainsFunc(book[:i], func(o PhoneBookEntry) bool { return o.Short == e.Short }) {
			return fmt.Errorf("the short number %s is listed twice", e.Short)
		}
	}
	return nil
}

// FullNumber returns the number that the account's phone book lists for a short number, or "". The account may be nil.
func (a *Account) FullNumber(short string) string {
	if a == nil {
		return ""
	}
	for i := range a.PhoneBook {
		if a.PhoneBook[i].Short == short {
			return a.PhoneBook[i].Number
		}
	}
	return ""
}
