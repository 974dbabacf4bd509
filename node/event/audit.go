package event

// Audit reports an administrative change, a denied request or a failed login.
type Audit struct {
	// Principal, Address and ClientID identify the original client, even if a broker forwarded the request. A
	// failed login has no principal.
	Principal, Address, ClientID string
	// Token is true if the client logged in with a delegation token of the principal.
	Token bool
	// Operation is the name of a Kafka API, or of one of Seedlog's own operations.
	Operation string
	// Resource has the form TYPE:NAME.
	Resource string
	// Result is one of the constants below, or the name of a Kafka error code.
	Result string
	Detail string
	// Repeats is 0, except in a summary. There it counts the occurrences that got no event of their own.
	Repeats int64
}

// The values of [Audit].Result that are not Kafka error codes.
const (
	AuditStarted     = "STARTED" // the change is authorized, and may take effect from now on
	AuditSuccess     = "SUCCESS"
	AuditDenied      = "DENIED"
	AuditLoginFailed = "AUTHENTICATION_FAILED"
)

// Name implements Event.
func (Audit) Name() string { return "audit" }

// Fields implements Event.
func (e Audit) Fields(f *Fields) {
	f.Str("principal", e.Principal)
	f.Str("address", e.Address)
	f.Str("operation", e.Operation)
	f.Str("resource", e.Resource)
	f.Str("result", e.Result)
	if e.Detail != "" {
		f.Str("detail", e.Detail)
	}
	if e.ClientID != "" {
		f.Str("client-id", e.ClientID)
	}
	if e.Token {
		f.Str("login", "delegation-token")
	}
	if e.Repeats > 0 {
		f.Int("repeats", e.Repeats)
	}
}
