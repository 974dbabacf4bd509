"""The seedlog command, which hands over to the binary."""

import os
import signal
import subprocess
import sys

from ._process import binary_path


def main() -> None:
    command = [binary_path(), *sys.argv[1:]]
    try:
        if sys.platform == "win32":
            signal.signal(signal.SIGINT, lambda *_: None)  # the console sends Ctrl-C to the binary too
            sys.exit(subprocess.call(command))
        else:
            signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it, which the binary would inherit
            os.execv(command[0], command)
    except OSError as error:
        sys.exit(f"seedlog: cannot run {command[0]}: {error.strerror}")


if __name__ == "__main__":
    main()
