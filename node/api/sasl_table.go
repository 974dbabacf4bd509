package api

// saslEntries lists the keys of SASL and of SCRAM credentials.
func saslEntries() []entry {
	return []entry{
		{key: 17, at: both, min: 0, max: 1, maxFrame: smallFrame, handle: on((*Service).saslHandshake)},
		{key: 36, at: both, min: 0, max: 2, maxFrame: smallFrame, handle: on((*Service).saslAuthenticate)},
		{key: 50, at: both, min: 0, max: 0, maxFrame: mediumFrame, handle: on((*Service).describeScramCredentials)},
		{key: 51, slow: true, at: both, min: 0, max: 0, maxFrame: mediumFrame, handle: on((*Service).alterScramCredentials)},
	}
}
