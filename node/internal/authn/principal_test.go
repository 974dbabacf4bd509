package authn

import "testing"

// The rules in Kafka's documentation of ssl.principal.mapping.rules.
const documentedRules = `RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,
	RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L,
	RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L,
	DEFAULT`

func TestPrincipalRules(t *testing.T) {
	for _, c := range []struct{ rules, subject, want string }{
		{documentedRules, "CN=serviceuser,OU=ServiceUsers,O=Unknown,L=Unknown,ST=Unknown,C=Unknown", "serviceuser"},
		{documentedRules, "CN=adminUser,OU=Admin,O=Unknown,L=Unknown,ST=Unknown,C=Unknown", "adminuser@admin"},
		{documentedRules, "O=x", "O=x"},
		{`RULE:^CN=a\/(.*)$/$1_x\/$10$2\$/U`, "CN=a/b", "B_X/B0$2$"},
		{`RULE:^CN=(?<name>.*)$/${name}/`, "CN=a", "a"},
		{`RULE:CN=admin/root/`, "CN=admin2", ""}, // only a whole subject matches
	} {
		rules, err := parsePrincipalRules(c.rules)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := rules.user(c.subject); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: got %q, %v, want %q", c.subject, got, err, c.want)
		}
	}
	for _, bad := range []string{"default", "DEFAULT/L", "RULE:a/b", "RULE:a/b/LU", "RULE:(/b/", "RULE:(?!a)/b/"} {
		if _, err := parsePrincipalRules(bad); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

func FuzzPrincipalRules(f *testing.F) {
	f.Add(documentedRules, "CN=a,OU=ServiceUsers")
	f.Fuzz(func(t *testing.T, text, subject string) {
		if rules, err := parsePrincipalRules(text + ",DEFAULT"); err == nil {
			if _, err := rules.user(subject); err != nil {
				t.Errorf("DEFAULT does not apply: %v", err)
			}
		}
	})
}
