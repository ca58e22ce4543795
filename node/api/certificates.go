package api

import (
	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/certificates"
	"tandem/node/api/view"
	"tandem/node/client"
)

// addCertificates registers the operations on ACME certificates. Only administrators may change a certificate, because
// its settings make a node connect to an arbitrary server.
func (s *server) addCertificates(api huma.API) {
	resource[*certificates.Certificate, client.CertificateSettings, client.Certificate]{
		server: s, tag: "cluster", roles: []string{client.RoleAdmin}, readers: []string{client.RoleOperator, client.RoleAuditor},
		status: func(_ *fsm.State, c *certificates.Certificate, out *client.Certificate) {
			out.Expires, out.NextOrder, out.Error = view.Time(c.Issued.Expires), view.Time(c.NextOrder), c.Error
		},
	}.serve(api)
}
