import type { ShoalError } from '../../../base/errors.ts'
import { orUndefined } from '../../../base/fallbacks.ts'
import { nameDistance } from '../../../base/name-distance.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'

/**
 * Matches `postgres://user:password@host:5432/dbname?query`, in which each part is optional, and the host may be `[::1]`.
 * An unescaped `/`, `?` or `#` in a password leaves an `@` behind the host, so no part of it passes for a name. A second `?`
 * would hide the parameter after it in the value before it.
 */
const URL_PARTS =
  /^postgres(?:ql)?:\/\/(?:(?<user>[^:/?#]*)(?::(?<password>[^/?#]*))?@)?(?:\[(?<ip>[\w:.%]+)\]|(?<host>[^:/?#@,]*))(?::(?<port>\d*))?(?:\/(?<dbname>[^?#@]*))?(?:\?(?<query>[^?#@]*))?$/

/** The parameters that Shoal knows, with the variables that supply their defaults. */
const VARIABLES = {
  host: 'PGHOST',
  port: 'PGPORT',
  dbname: 'PGDATABASE',
  user: 'PGUSER',
  password: 'PGPASSWORD',
  options: 'PGOPTIONS',
  application_name: 'PGAPPNAME',
  fallback_application_name: undefined,
  connect_timeout: 'PGCONNECT_TIMEOUT',
  target_session_attrs: 'PGTARGETSESSIONATTRS',
  schema: undefined,
  currentSchema: undefined,
  search_path: undefined,
  sslmode: 'PGSSLMODE',
  ssl: undefined,
  requiressl: 'PGREQUIRESSL',
  sslaccept: undefined,
  sslrootcert: 'PGSSLROOTCERT',
  sslcrl: 'PGSSLCRL',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  sslpassword: undefined,
  sslnegotiation: 'PGSSLNEGOTIATION',
  ssl_min_protocol_version: 'PGSSLMINPROTOCOLVERSION',
  ssl_max_protocol_version: 'PGSSLMAXPROTOCOLVERSION',
  channel_binding: 'PGCHANNELBINDING',
  require_auth: 'PGREQUIREAUTH',
} as const

export type ParameterName = keyof typeof VARIABLES

/** The parameters of libpq that Shoal cannot follow, except for the values that ask for what it does anyway. */
const UNSUPPORTED: Readonly<Record<string, { variable?: string; except?: RegExp; remedy: string }>> = {
  service: { variable: 'PGSERVICE', remedy: 'put the settings of the service in the URL' },
  hostaddr: { variable: 'PGHOSTADDR', remedy: 'put the address in place of the host' },
  passfile: { remedy: 'name the file in PGPASSFILE' },
  requirepeer: { variable: 'PGREQUIREPEER', remedy: "protect the socket by its folder's permissions" },
  gssencmode: { variable: 'PGGSSENCMODE', except: /^(?:disable|prefer)$/, remedy: 'use sslmode=verify-full' },
  sslcrldir: { variable: 'PGSSLCRLDIR', remedy: 'join the lists into one file for sslcrl' },
  sslcertmode: { variable: 'PGSSLCERTMODE', except: /^allow$/, remedy: 'give or omit sslcert and sslkey' },
  sslsni: {
    variable: 'PGSSLSNI',
    except: /^1$/,
    remedy: 'give the host as an IP address, which is not sent',
  },
  client_encoding: { except: /^(?:utf-?8|unicode|auto)$/i, remedy: 'let the server convert to UTF-8' },
  uselibpqcompat: { except: /^true$/, remedy: "write sslmode=verify-full for pg's meaning of require" },
  statement_timeout: { remedy: 'write options=-c%20statement_timeout=VALUE' },
  lock_timeout: { remedy: 'write options=-c%20lock_timeout=VALUE' },
}

/** They tune another client's pool, prepared statements or sockets, and choose neither the data nor its protection. */
const WITHOUT_EFFECT = new Set(
  `pgbouncer pool connection_limit socket_timeout max_connection_lifetime max_idle_connection_lifetime checkout_timeout
  supa workaround statement_cache_size statement_cache_capacity prepared_statements prepareThreshold
  default_query_exec_mode keepalives keepalives_idle keepalives_interval keepalives_count tcp_user_timeout
  load_balance_hosts sslcompression`.split(/\s+/),
)

const PLAIN_NAME = /^[a-z][\w.-]{0,39}$/i
const SECRET_NAME = /pass|pwd|secret|token/i

/** The settings in a URL and in libpq's variables, as they are at its creation. No error quotes a value, which may be secret. */
export class Parameters {
  readonly #method: string
  readonly #ofUrl: ReadonlyMap<string, string>
  readonly #ofVariables: ReadonlyMap<string, string | undefined>

  /** @throws PLAN_INVALID for a parameter or variable that would have to be ignored */
  constructor(method: string, url: unknown) {
    const pairs = typeof url === 'string' ? orUndefined(() => pairsOf(url)) : undefined
    if (pairs === undefined)
      throw invalid(
        `${method}() takes a URL such as 'postgres://user:password@host:5432/database', or 'postgres://' for the PG ` +
          `variables. It has one host and one ?, an & between its parameters, and the characters @ / ? # % of its values are percent-encoded`,
      )
    this.#method = method
    this.#ofUrl = new Map([...pairs.address.filter(([, value]) => value), ...withoutEmpty(pairs.query)])
    this.#ofVariables = new Map(
      Object.entries(VARIABLES).map(([name, variable]) => [name, variable && process.env[variable]]),
    )
    const faults = new Set([
      ...this.#unsupported(),
      ...unknownParameterFaults(pairs.query.map(([name]) => name)),
    ])
    if (faults.size > 0) throw this.refusal([...faults].join('; '))
  }

  /** From the URL, or else from the variable. */
  get(name: ParameterName): string | undefined {
    return this.inUrl(name) ?? (this.#ofVariables.get(name) || undefined)
  }

  inUrl(name: ParameterName): string | undefined {
    return this.#ofUrl.get(name)
  }

  /** @throws PLAN_INVALID */
  oneOf<const Value extends string>(name: ParameterName, values: readonly Value[]): Value | undefined {
    const given = this.get(name)
    const value = values.find(each => each === given)
    if (value !== given) throw this.refusal(`${this.spelling(name)} is one of ${values.join(', ')}`)
    return value
  }

  /** The name of the parameter, or of the variable that has supplied it. */
  spelling(name: ParameterName): string {
    return this.#ofUrl.has(name) ? name : (VARIABLES[name] ?? name)
  }

  refusal(reason: string): ShoalError {
    return invalid(`${this.#method}(): ${reason}`)
  }

  *#unsupported(): Generator<string> {
    for (const [name, { variable, except, remedy }] of Object.entries(UNSUPPORTED)) {
      const value = this.#ofUrl.get(name) ?? (variable && process.env[variable])
      if (!value || except?.test(value)) continue
      yield this.#ofUrl.has(name)
        ? `Shoal cannot follow the URL's parameter ${name}: remove it, and ${remedy}`
        : `Shoal cannot follow the variable ${variable}: unset it, and ${remedy}`
    }
  }
}

function* unknownParameterFaults(names: readonly string[]): Generator<string> {
  const secretAt = names.findIndex(name => SECRET_NAME.test(name))
  for (const [at, name] of names.entries()) {
    if (Object.hasOwn(VARIABLES, name) || Object.hasOwn(UNSUPPORTED, name)) continue
    if (WITHOUT_EFFECT.has(name) || name.startsWith('pool_')) continue
    // After an unescaped `&`, the rest of a secret looks like a name.
    yield PLAIN_NAME.test(name) && (secretAt < 0 || at <= secretAt)
      ? `the URL has the unknown parameter ${name}: ${adviceFor(name)}`
      : 'the URL has an unknown parameter, whose name may be part of a secret: remove it, or write & in a value as %26'
  }
}

function adviceFor(name: string): string {
  const meant = Object.keys(VARIABLES).find(known => nameDistance(name, known) <= 1 / 3)
  return meant === undefined
    ? 'remove it, or write options=-c%20NAME=VALUE for a setting of the server'
    : `did you mean ${meant}?`
}

type Pair = [name: string, value: string]

/** An empty value counts as absent, except for the search path, which would then silently be the default one. */
function withoutEmpty(pairs: readonly Pair[]): Pair[] {
  return pairs.filter(([name, value]) => value || ['schema', 'currentSchema', 'search_path'].includes(name))
}

/** @throws URIError */
function pairsOf(url: string): { address: Pair[]; query: Pair[] } | undefined {
  const parts = URL_PARTS.exec(url)?.groups
  if (parts === undefined) return undefined
  const { query = '', ip, ...rest } = parts
  const decoded = ([name = '', value = '']: (string | undefined)[]): Pair => [name, decodeURIComponent(value)]
  return {
    address: Object.entries({ ...rest, host: ip ?? rest['host'] }).map(decoded),
    query: query.split('&').flatMap(pair => (pair === '' ? [] : [decoded(pair.split(/=(.*)/s))])),
  }
}
