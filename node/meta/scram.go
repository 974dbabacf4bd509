package meta

import "iter"

// ScramCredential returns a user's credential for a SCRAM mechanism, or nil.
func (i *Image) ScramCredential(mechanism int8, user string) *UserScramCredentialRecord {
	c, _ := lookup(&i.scram, scramKey(mechanism, user))
	return c
}

// ScramCredentials visits the SCRAM credentials, ordered by mechanism and user.
func (i *Image) ScramCredentials() iter.Seq[*UserScramCredentialRecord] { return values(&i.scram) }
