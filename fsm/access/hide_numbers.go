package access

import "tandem/fsm/schema"

// describeHiding adds the setting that takes the permission to see whole numbers from a user or a token.
func describeHiding(d *schema.Description, hide *bool) {
	schema.Add(d, 171, "hide_numbers", hide, schema.Bool,
		"Show only the first digits of telephone numbers. This also forbids searching by number, recordings, backups and changes to the configuration, whatever the role").
		Label("Hide whole numbers")
}
