package undelete

import (
	"errors"
	"fmt"
	"os"
)

func tryLock(*os.File) error {
	return fmt.Errorf("an undelete needs a node, which cannot store data on disk on Windows: %w", errors.ErrUnsupported)
}
