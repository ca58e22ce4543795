package client

// IdentityProvider is an OpenID Connect provider through which staff members sign in. Its secret is never shown.
type IdentityProvider struct {
	ID string `json:"id" doc:"ID of the identity provider"`
	IdentityProviderSettings
}

// SignOnOffer lists the choices for single sign-on.
type SignOnOffer struct {
	Providers []SignOnProvider `json:"providers" nullable:"false" doc:"The identity providers that are enabled"`
}

// SignOnProvider is an identity provider as the sign-in screen shows it.
type SignOnProvider struct {
	ID   string `json:"id" doc:"ID of the identity provider"`
	Name string `json:"name" doc:"Name to show to the user"`
}

// SignOnRequest begins a sign-in at an identity provider.
type SignOnRequest struct {
	Provider string `json:"provider" maxLength:"64" doc:"ID of the identity provider"`
	Origin   string `json:"origin" maxLength:"256" doc:"Scheme, host and port of the console, which must be among the provider's console_urls"`
}

// SignOnRedirect sends the browser to an identity provider.
type SignOnRedirect struct {
	URL   string `json:"url" doc:"The provider's sign-in page"`
	Login string `json:"login" doc:"Secret that the browser must keep to finish the sign-in. All nodes accept it, once, for 10 minutes"`
}

// SignOnResponse holds the query parameters with which an identity provider has sent the browser back.
type SignOnResponse struct {
	Login  string `json:"login" doc:"The secret that was returned when the sign-in began"`
	Code   string `json:"code" doc:"The provider's authorization code"`
	State  string `json:"state" doc:"The provider's query parameter state"`
	Issuer string `json:"iss,omitempty" doc:"The provider's query parameter iss (RFC 9207), if present"`
}
