package client

// Certificate is a TLS certificate that the cluster obtains and renews by ACME. Its private key is never shown.
type Certificate struct {
	ID string `json:"id" doc:"ID of the certificate"`
	CertificateSettings
	Expires   Time   `json:"expires,omitzero" doc:"When the issued certificate expires; absent until the first order succeeds"`
	NextOrder Time   `json:"next_order,omitzero" doc:"When the certificate is renewed, or when a failed order is retried; absent while an order is due"`
	Error     string `json:"error,omitempty" doc:"Why the last order failed"`
}
