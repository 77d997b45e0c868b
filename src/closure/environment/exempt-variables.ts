/** Variables that describe a machine, a terminal or a tool, and are expected to differ on a peer. The manual lists them. */
const EXEMPT = [
  // Node and debugging. Other names with this prefix, such as NODE_CONFIG, configure packages.
  'NODE NODE_ENV NODE_OPTIONS NODE_PATH NODE_DEBUG NODE_EXTRA_CA_CERTS NODE_V8_COVERAGE NODE_TEST_CONTEXT UV_* DEBUG DEBUG_*',
  // The machine and its user.
  'HOME PATH PWD OLDPWD SHELL SHLVL _ USER LOGNAME HOSTNAME TMPDIR TMP TEMP LANG LANGUAGE LC_* XDG_* LD_* DYLD_*',
  'USERNAME USERPROFILE HOMEDRIVE HOMEPATH APPDATA LOCALAPPDATA COMSPEC PATHEXT SYSTEMROOT WINDIR OS OSTYPE',
  'TZ MALLOC_* HTTP_PROXY HTTPS_PROXY ALL_PROXY NO_PROXY SSL_CERT_*',
  // Terminals.
  'TERM TERM_* TERMINAL_EMULATOR COLORTERM COLORFGBG NO_COLOR NODE_DISABLE_COLORS FORCE_COLOR CLICOLOR* COLUMNS LINES TMUX* WT_* VTE_VERSION',
  // Package managers, test runners and CI.
  'NPM_* PNPM_* YARN_* INIT_CWD TSX_* JEST_* VITEST* TEST CI CI_NAME GITHUB_ACTIONS GITLAB_CI CIRCLECI TRAVIS BUILDKITE TF_BUILD',
].flatMap(line => line.split(' '))

/** Ignores case, for `npm_config_cache` and for Windows' `Path`. */
const PATTERN = new RegExp(`^(?:${EXEMPT.join('|').replaceAll('*', '.*')})$`, 'i')

/** Whether a task may read this variable although it was not sent. */
export function isExemptVariable(name: string): boolean {
  return PATTERN.test(name)
}
