package api

import "seedlog/node/internal/acl"

// saslEntries lists the keys of SASL and of SCRAM credentials.
func saslEntries() []entry {
	return []entry{
		{key: 17, access: public(), at: both, min: 0, max: 1, maxFrame: smallFrame, handle: on((*Service).saslHandshake)},
		{key: 36, access: public(), at: both, min: 0, max: 2, maxFrame: smallFrame, handle: on((*Service).saslAuthenticate)},
		{key: 50, access: needs(acl.Describe), at: both, min: 0, max: 0, maxFrame: mediumFrame, handle: on((*Service).describeScramCredentials)},
		{key: 51, access: forwarded(acl.Alter), slow: true, at: both, min: 0, max: 0, maxFrame: mediumFrame, handle: on((*Service).alterScramCredentials)},
	}
}
