// Package repocheck has the tests of the repository as a whole: the architecture rules of
// docs/internals/architecture-reference.md, the manual's links and generated pages, and the deployment files.
//
// rules_test.go lists which packages are pure (P) or run tasks (T), and what they may import and use.
// rules_check_test.go checks the syntax trees, and rules_lock_test.go follows each task.Mutex through
// a function. testdata/fixtures/rules has a violation of every rule.
package repocheck
