package core

import (
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// Record is an object with settings that operators can change.
type Record interface {
	schema.Record
	// Subject returns the kind and ID of the record.
	Subject() Subject
}

// SettingsOf encodes only a record's settings, without its ID and counters.
type SettingsOf struct{ Record }

// Fields implements [Encodable].
func (r SettingsOf) Fields(c *wire.Codec) { schema.Wire(c, r.Record) }

// Entity describes a kind of record that operators create, change and delete with fsm.Put and fsm.Delete. The API, the
// command line, configuration files and the manual are all derived from the Entity and from the description of its
// settings.
type Entity struct {
	Kind SubjectKind
	Path string                 // path of the collection in the API; empty if the entity has its own operations
	Key  string                 // name of the ID field in JSON and in files
	Help string                 // one sentence that describes the entity to operators
	New  func(id string) Record // returns a record whose settings are all zero

	Roles []schema.Role // the roles that its records can have; see [schema.Setting.For]
}

// Name returns the name of the entity, such as "rate table".
func (e *Entity) Name() string { return e.Kind.String() }

// Fields returns the settings of a new record.
func (e *Entity) Fields() schema.Fields { return schema.Of(e.New("")) }

// ReadID converts an ID that a person has typed. The ID of a phone, a DID or another number is read as a number.
func (e *Entity) ReadID(text string) (string, error) {
	if e.Key != "number" {
		return text, nil
	}
	return number.ParseKeys(text)
}

// MaxSettings is the maximum number of settings in one record.
const MaxSettings = 1024

// SecretRecord is a record that holds an encrypted secret. The number of records of such a type must be limited to at
// most [table.MaxPage].
type SecretRecord interface {
	Record
	// Sealed returns a name that identifies the record, and a pointer to the field that holds the encrypted secret. The
	// name is an input to the encryption, so the secret can be decrypted only under the same name.
	Sealed() (owner string, secret *string)
}

// SecretsOf returns the name under which a record's secrets are encrypted, and pointers to all of them. A record with
// two secrets has the additional method SecondSecret.
func SecretsOf(r SecretRecord) (owner string, secrets []*string) {
	owner, first := r.Sealed()
	if two, ok := r.(interface{ SecondSecret() *string }); ok {
		return owner, []*string{first, two.SecondSecret()}
	}
	return owner, []*string{first}
}

// Plural returns the plural of an entity's name, such as "rate tables" or "card batches".
func Plural(name string) string {
	if strings.HasSuffix(name, "ch") {
		return name + "es"
	}
	return name + "s"
}
