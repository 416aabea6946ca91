# Installs the pinned tools of the Python kit. Sourced by `build` and `check` from the repository root.
# shellcheck shell=bash

# Windows has no working `python3` by default.
python=${PYTHON:-$(python3 -c '' 2>/dev/null && echo python3 || echo python)}
export PIP_DISABLE_PIP_VERSION_CHECK=1

# Prints the directory that contains the programs of a virtual environment.
scripts_of() { if [ -d "$1/Scripts" ]; then echo "$1/Scripts"; else echo "$1/bin"; fi; }

# Installs requirements/NAME.txt in a virtual environment under target/ if necessary, and prints the directory of its programs.
environment() { # NAME
  local folder=$PWD/target/kit-python/$1 stamp
  stamp="$folder $("$python" --version) $(cat kits/python/requirements/*.txt)"
  if [ "$(cat "$folder/stamp" 2>/dev/null)" != "$stamp" ]; then
    "$python" -m venv --clear "$folder" >&2 || return
    "$(scripts_of "$folder")/python" -m pip install --quiet --no-compile -r "kits/python/requirements/$1.txt" >&2 || return
    echo "$stamp" >"$folder/stamp"
  fi
  scripts_of "$folder"
}
