package datadir

import (
	"reflect"
	"strings"
	"testing"
)

// These two arguments describe the same credential, with the salt and password of RFC 7677's example. The
// salted password was computed independently, with Python's hashlib.pbkdf2_hmac.
const (
	withPassword = `SCRAM-SHA-256=[name=user, password="pencil", salt="W22ZaJ0SNY7soEsUEjb6gQ=="]`
	withSalted   = `SCRAM-SHA-256=[name=user,iterations=4096,salt=W22ZaJ0SNY7soEsUEjb6gQ==,saltedpassword=xKSVEDI6tPlSysH6mUQZOeeOp01r6B3fcJbodRPcYV0=]`
)

func TestAddScram(t *testing.T) {
	a, err := parseScram(withPassword)
	if b, _ := parseScram(withSalted); err != nil || !reflect.DeepEqual(a, b) {
		t.Errorf("a password gives %v, %v, and its salted form %v", a, err, b)
	}
	invalid := []string{"password=pencil", "name=u", "name=u,password=x,pencil", "name=u,saltedpassword=pencil", "name=u,password=pencil,iterations=1"}
	for _, fields := range invalid {
		if _, err := parseScram("SCRAM-SHA-512=[" + fields + "]"); err == nil || strings.Contains(err.Error(), "pencil") {
			t.Errorf("%s: %v", fields, err)
		}
	}
}

func FuzzAddScram(f *testing.F) {
	f.Add(withPassword)
	f.Add(withSalted)
	f.Fuzz(func(t *testing.T, argument string) {
		if c, err := parseScram(argument); err == nil && (c.Name == "" || len(c.Salt) == 0 || c.Iterations < 4096) {
			t.Errorf("unusable credential %v", c)
		}
	})
}

func TestAddScramRefusesWhatIsNotAPassword(t *testing.T) {
	for _, password := range []string{"${env:PASSWORD}", "Gr\xfc\xdfe"} {
		if _, err := parseScram("SCRAM-SHA-256=[name=a,password=" + password + "]"); err == nil {
			t.Errorf("%q is accepted", password)
		}
	}
}
