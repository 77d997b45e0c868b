import { readFile } from 'node:fs/promises'
import { userInfo } from 'node:os'
import type { ConnectionOptions } from 'node:tls'
import { orUndefined } from '../../../base/fallbacks.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import { CONNECTOR } from '../config.ts'
import { ignoredWarning } from './ignored-parameters.ts'

/** An unescaped `/`, `?` or `#` in a password leaves an `@` behind the host, so no part of it passes for a name. */
const URL_PARTS =
  /^postgres(?:ql)?:\/\/(?:(?<user>[^:/?#]*)(?::(?<password>[^/?#]*))?@)?(?:\[(?<ip>[\w:.%]+)\]|(?<host>[^:/?#@,]*))(?::(?<port>\d*))?(?:\/(?<dbname>[^?#@]*))?(?:\?(?<query>[^#@]*))?$/

/** The parameters of a URL that have an effect, with the variables that supply their defaults. */
const VARIABLES = {
  host: 'PGHOST',
  port: 'PGPORT',
  dbname: 'PGDATABASE',
  user: 'PGUSER',
  password: 'PGPASSWORD',
  options: 'PGOPTIONS',
  application_name: 'PGAPPNAME',
  connect_timeout: 'PGCONNECT_TIMEOUT',
  sslmode: 'PGSSLMODE',
  sslrootcert: 'PGSSLROOTCERT',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
} as const

/** Those of libpq, and `no-verify` of the package pg. */
const SSL_MODES = ['disable', 'allow', 'prefer', 'require', 'no-verify', 'verify-ca', 'verify-full']

/**
 * A database, and how to log in. It follows libpq, because pg gives `sslmode` other meanings and ignores the variables for
 * certificates. The password is in a private field, so printing an address does not show it.
 */
export class Address {
  readonly host: string
  readonly port: number
  /** The URL without user, password and parameters. */
  readonly shown: string
  readonly connectTimeoutMs: number
  /** Whether to go on without TLS if the server has none. */
  readonly allowsPlainText: boolean
  /** Whether a login that is refused with TLS is tried again without it. */
  readonly retriesInPlainText: boolean
  /** Names the parameters that have no effect. The call that has made the address reports it. */
  readonly warning: string | undefined
  readonly #given: ReadonlyMap<string, string>
  readonly #user: string
  readonly #database: string
  readonly #sslMode: string

  /** @throws PLAN_INVALID, which never quotes the URL */
  constructor(method: string, url: unknown) {
    const parsed = typeof url === 'string' ? orUndefined(() => parametersOf(url)) : undefined
    if (parsed === undefined)
      throw invalid(
        `${method}() takes a URL such as 'postgres://user:password@host:5432/database', or 'postgres://' for the PG ` +
          `variables. It has one host, and the characters @ / ? # % of its values are percent-encoded`,
      )
    const { given, names } = parsed
    this.#given = given
    this.host = this.#get('host') ?? 'localhost'
    this.port = Number(this.#get('port') ?? 5432)
    this.#user = this.#get('user') ?? orUndefined(() => userInfo().username) ?? 'postgres'
    this.#database = this.#get('dbname') ?? this.#user
    const isSslFlag = ['true', '1'].includes(given.get('ssl') ?? '')
    this.#sslMode = given.get('sslmode') ?? (isSslFlag ? 'verify-full' : (this.#get('sslmode') ?? 'prefer'))
    const timeoutS = Number(this.#get('connect_timeout') ?? CONNECTOR.connectTimeoutMs / 1_000)
    if (!Number.isInteger(this.port) || this.port < 1 || this.port > 65_535)
      throw invalid(`${method}(): the port is a number from 1 to 65535`)
    if (Number.isNaN(timeoutS)) throw invalid(`${method}(): connect_timeout is a number of seconds`)
    if (!SSL_MODES.includes(this.#sslMode))
      throw invalid(`${method}(): sslmode is one of ${SSL_MODES.join(', ')}`)
    if (this.#sslMode === 'verify-ca' && (this.#get('sslrootcert') ?? 'system') === 'system')
      throw invalid(`${method}(): sslmode=verify-ca needs a file in sslrootcert; verify-full does not`)
    this.connectTimeoutMs = timeoutS > 0 ? timeoutS * 1_000 : Infinity
    this.allowsPlainText = this.#sslMode === 'allow' || this.#sslMode === 'prefer'
    // For libpq, the system's certificates imply verify-full.
    this.retriesInPlainText = this.allowsPlainText && this.#get('sslrootcert') !== 'system'
    this.warning = ignoredWarning(
      method,
      names,
      name => Object.hasOwn(VARIABLES, name) || (name === 'ssl' && isSslFlag),
    )
    const host = this.host.includes(':') ? `[${this.host}]` : encodeURIComponent(this.host)
    this.shown = `postgres://${host}:${this.port}/${encodeURIComponent(this.#database)}`
  }

  /** Undefined for a server on TCP. */
  get socketPath(): string | undefined {
    return this.host.startsWith('/') ? `${this.host}/.s.PGSQL.${this.port}` : undefined
  }

  /** In the terms of pg, which looks for a missing password in `~/.pgpass`. */
  login(): Record<'host' | 'user' | 'database' | 'password' | 'options' | 'application_name', string> {
    return {
      host: this.host,
      user: this.#user,
      database: this.#database,
      password: this.#get('password') ?? '',
      options: this.#get('options') ?? '',
      application_name: this.#get('application_name') ?? 'shoal',
    }
  }

  async tls(): Promise<ConnectionOptions | false> {
    const mode = this.#sslMode
    if (mode === 'disable' || this.socketPath !== undefined) return false
    const usesSystem = this.#get('sslrootcert') === 'system'
    const [ca, cert, key] = await Promise.all([
      usesSystem ? undefined : this.#file('sslrootcert'),
      this.#file('sslcert'),
      this.#file('sslkey'),
    ])
    const checksName = mode === 'verify-full' || usesSystem
    return {
      ...(ca && { ca }),
      ...(cert && { cert }),
      ...(key && { key }),
      rejectUnauthorized: checksName || (ca !== undefined && mode !== 'no-verify'),
      ...(!checksName && { checkServerIdentity: () => undefined }),
    }
  }

  async #file(name: keyof typeof VARIABLES): Promise<Buffer | undefined> {
    const path = this.#get(name)
    return path === undefined ? undefined : await readFile(path)
  }

  #get(name: keyof typeof VARIABLES): string | undefined {
    return this.#given.get(name) ?? (process.env[VARIABLES[name]] || undefined)
  }
}

/** @returns the values that the URL gives, and the names in its query @throws URIError */
function parametersOf(url: string): { given: Map<string, string>; names: string[] } | undefined {
  const parts = URL_PARTS.exec(url)?.groups
  if (parts === undefined) return undefined
  const { query = '', ip, ...rest } = parts
  const ofQuery = query.split('&').map(pair => pair.split(/=(.*)/s))
  const pairs = [...Object.entries({ ...rest, host: ip ?? rest['host'] }), ...ofQuery]
  return {
    given: new Map(pairs.flatMap(([name = '', value]) => (value ? [[name, decodeURIComponent(value)]] : []))),
    names: ofQuery.flatMap(([name]) => name || []),
  }
}
