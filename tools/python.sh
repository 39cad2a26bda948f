#!/usr/bin/env bash
# Prints the path of the Python interpreter that .python-version names: tools/python.sh
# The path is that of the real program, because a shim of pyenv depends on the folder and on the user.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
version=$(<.python-version)
for name in "python$version" python3; do
  "$name" -c 'import os, sys
if "%d.%d" % sys.version_info[:2] != sys.argv[1]: sys.exit(1)
print(os.path.realpath(sys.executable))' "$version" 2>/dev/null && exit
done
cat >&2 <<END
error: Python $version (see .python-version) is not on the PATH.
Put python$version on the PATH, or install micromamba and run this command as root:
  $(printf %q "$PWD/tools/toolchains.sh") --install python
END
exit 1
