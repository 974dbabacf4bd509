// Package tests has the short tests of small packages below node. They use only exported names, and share one test binary,
// because linking a binary takes longer than running them. Each file is named after the package that it tests.
package tests
