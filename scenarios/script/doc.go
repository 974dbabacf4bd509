// Package script is the API of scripted scenarios, which state step by step what happens and what
// must be observed. [Single] starts one broker and [Cluster] several.
//
// The first expectation that fails ends the script, as testing.T.Fatal ends a test. A script therefore never checks
// whether its last step has succeeded.
package script
