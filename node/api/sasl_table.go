package api

import "seedlog/node/internal/security/acl"

// saslEntries lists the APIs for SASL, delegation tokens and SCRAM credentials.
func saslEntries() []entry {
	return []entry{
		{key: 17, access: public(), at: both, min: 0, max: 1, maxFrame: smallFrame, handle: on((*Service).saslHandshake)},
		{key: 36, access: public(), at: both, min: 0, max: 2, maxFrame: smallFrame, handle: on((*Service).saslAuthenticate)},
		{key: 38, access: forwardedPerResource(), slow: true, at: both, min: 1, max: 3, maxFrame: smallFrame, handle: on((*Service).createToken)},
		{key: 39, access: forwardedPerResource(), slow: true, at: both, min: 1, max: 2, maxFrame: smallFrame, handle: on((*Service).renewToken)},
		{key: 40, access: forwardedPerResource(), slow: true, at: both, min: 1, max: 2, maxFrame: smallFrame, handle: on((*Service).expireToken)},
		{key: 41, access: perResource(), at: both, min: 1, max: 3, maxFrame: smallFrame, handle: on((*Service).describeTokens)},
		{key: 50, access: needs(acl.Describe), at: both, min: 0, max: 0, maxFrame: mediumFrame, handle: on((*Service).describeScramCredentials)},
		{key: 51, access: forwarded(acl.Alter), slow: true, at: both, min: 0, max: 0, maxFrame: mediumFrame, handle: on((*Service).alterScramCredentials)},
	}
}
