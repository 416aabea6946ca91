# Installs the pinned tools of the Node.js kit. Sourced by `build` and `check` from the repository root.
# shellcheck shell=bash

export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false

# The tools need node_modules next to the sources, so they run in a copy of the kit under target/.
stage=$PWD/target/kit-node
mkdir -p "$stage"
(cd "$stage" && rm -rf src tests examples dist)
(cd kits/node && cp -R src tests examples package.json package-lock.json tsconfig.json eslint.config.mjs "$stage")
if ! cmp -s "$stage/package-lock.json" "$stage/node_modules/installed.json"; then
  (cd "$stage" && npm ci --loglevel=error --ignore-scripts >&2 && cp package-lock.json node_modules/installed.json)
fi
tsc() { node "$stage/node_modules/typescript/bin/tsc" "$@"; }
