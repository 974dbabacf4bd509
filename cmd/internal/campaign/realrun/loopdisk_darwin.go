package realrun

import (
	"errors"
	"os"
)

func writeFrom(*os.File, int64) error { return errors.ErrUnsupported }
