/** Warns of the parameters of libpq and other clients that have no effect here. No warning has a value, which may be secret. */

/** What to do instead, or else what follows. */
const ADVICE = new Map(
  Object.entries({
    'schema currentSchema search_path': `name the table as 'schema.table', or write options=-c%20search_path=NAME`,
    'service servicefile': 'put the settings of the service in the URL',
    hostaddr: 'put the address in place of the host',
    passfile: 'put the password in PGPASSWORD',
    'ssl requiressl sslaccept': 'use sslmode',
    'channel_binding require_auth gssencmode': 'authenticate the server with sslmode=verify-full',
    'sslcrl sslcrldir': 'a revoked certificate is accepted',
    sslpassword: 'give sslkey a key that is not encrypted',
    target_session_attrs: 'both a primary and a standby are accepted',
    fallback_application_name: 'use application_name',
    'statement_timeout lock_timeout': 'write options=-c%20NAME=VALUE',
  }).flatMap(([names, advice]) => names.split(' ').map(name => [name, advice])),
)

/** The variables of libpq that would choose another server, or refuse one. */
const VARIABLES = {
  PGSERVICE: 'service',
  PGHOSTADDR: 'hostaddr',
  PGREQUIRESSL: 'requiressl',
  PGCHANNELBINDING: 'channel_binding',
  PGREQUIREAUTH: 'require_auth',
  PGSSLCRL: 'sslcrl',
  PGSSLCRLDIR: 'sslcrldir',
  PGTARGETSESSIONATTRS: 'target_session_attrs',
}

const PLAIN_NAME = /^[a-z][\w.-]{0,39}$/i
const SECRET_NAME = /pass|pwd|secret|token/i

/**
 * @param names Those of all parameters of the URL, in their order.
 * @returns undefined if nothing is ignored
 */
export function ignoredWarning(
  method: string,
  names: readonly string[],
  hasEffect: (name: string) => boolean,
): string | undefined {
  const secretAt = names.findIndex(name => SECRET_NAME.test(name))
  const lines = new Set<string>()
  for (const [at, name] of names.entries()) {
    if (hasEffect(name)) continue
    // After an unescaped `&`, the rest of a secret looks like a name.
    const isShown = ADVICE.has(name) || (PLAIN_NAME.test(name) && (secretAt < 0 || at <= secretAt))
    lines.add(
      isShown
        ? `the URL's parameter ${name} is ignored: ${ADVICE.get(name) ?? 'remove it'}`
        : 'a parameter of the URL is ignored, whose name may be part of a secret: remove it, or write & in a value as %26',
    )
  }
  for (const [variable, name] of Object.entries(VARIABLES))
    if (process.env[variable]) lines.add(`the variable ${variable} is ignored: ${ADVICE.get(name)}`)
  return lines.size === 0 ? undefined : `${method}(): ${[...lines].join('; ')}`
}
