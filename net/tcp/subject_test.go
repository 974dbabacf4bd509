package tcp

import (
	"encoding/hex"
	"testing"
	"unicode/utf8"
)

// javaSubjects pairs the DER encoding of a certificate subject, in hex, with what X500Principal.getName returns
// for it in OpenJDK 17.
var javaSubjects = []struct{ encoded, want string }{
	{"3000", ""},
	{"300e310c300a06035504031203313233", "CN=#1203313233"},
	{"300e310c300a06035504031b03616263", "CN=abc"},
	{"300e310c300a06035504031303615f62", "CN=a_b"},
	{"300f310d300b06035504031c0400000061", "CN=#1c0400000061"},
	{"300b3109300706035504030c00", "CN="},
	{
		"305c310b3009060355040613025553310a30080603550408130173310a3008060355040713016c3111300f060355040a130845782c20496e632e310a3008060355040b130179310a3008060355040b130178310a30080603550403130161",
		`CN=a,OU=x,OU=y,O=Ex\, Inc.,L=l,ST=s,C=US`,
	},
	{"3019310a30080603550403130161310b3009060355040613025553", `C=US,CN=a`},
	{
		"305631133011060a0992268993f22c6401191603636f6d310a300806035504091301733111300f060a0992268993f22c640101130175310a300806035504051301313114301206092a864886f70d01090116056140622e63",
		`1.2.840.113549.1.9.1=#16056140622e63,2.5.4.5=#130131,UID=u,STREET=s,DC=com`,
	},
	{"30293111300f060355040a0c0820c3a93d233b22203114300806035504031301613008060355040b130162", `CN=a+OU=b,O=\ é\=\#\;\"\ `},
}

func TestSubjectsAreFormattedAsInJava(t *testing.T) {
	for _, s := range javaSubjects {
		der, _ := hex.DecodeString(s.encoded)
		if got, err := formatSubject(der); got != s.want || err != nil {
			t.Errorf("got %q, %v, want %q", got, err, s.want)
		}
	}
}

func FuzzSubject(f *testing.F) {
	for _, s := range javaSubjects {
		der, _ := hex.DecodeString(s.encoded)
		f.Add(der)
	}
	f.Fuzz(func(t *testing.T, der []byte) {
		if subject, _ := formatSubject(der); !utf8.ValidString(subject) {
			t.Errorf("%q is not UTF-8", subject)
		}
	})
}
