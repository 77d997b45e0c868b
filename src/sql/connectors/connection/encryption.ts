import { readFile } from 'node:fs/promises'
import type { ConnectionOptions } from 'node:tls'
import type { ParameterName, Parameters } from './parameters.ts'

/** Those of libpq, and `no-verify` of the package pg, from the weakest to the strictest. */
const MODES = ['disable', 'allow', 'prefer', 'no-verify', 'require', 'verify-ca', 'verify-full'] as const
const VERSIONS = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'] as const
const REVOCATION_LIST = /-----BEGIN X509 CRL-----[^-]+-----END X509 CRL-----/g

type Mode = (typeof MODES)[number]

/** How a connection uses TLS. It follows libpq, because pg gives `sslmode` other meanings and ignores the variables for certificates. */
export class Encryption {
  /** Whether to go on without TLS if the server has none, or refuses the login with it. */
  readonly allowsPlainText: boolean
  /** Whether TLS begins without asking the server first. */
  readonly isDirect: boolean
  readonly #parameters: Parameters
  readonly #mode: Mode
  readonly #versions: Pick<ConnectionOptions, 'minVersion' | 'maxVersion'>

  /** @throws PLAN_INVALID */
  constructor(parameters: Parameters) {
    this.#parameters = parameters
    this.#mode = modeOf(parameters)
    this.allowsPlainText = this.#mode === 'allow' || this.#mode === 'prefer'
    this.isDirect = parameters.get('sslnegotiation') === 'direct'
    const minVersion = parameters.oneOf('ssl_min_protocol_version', VERSIONS)
    const maxVersion = parameters.oneOf('ssl_max_protocol_version', VERSIONS)
    this.#versions = { ...(minVersion && { minVersion }), ...(maxVersion && { maxVersion }) }
    if (this.#mode === 'verify-ca' && parameters.get('sslrootcert') === undefined)
      throw parameters.refusal('sslmode=verify-ca needs a file in sslrootcert; verify-full does not')
    // For Prisma, sslcert is the certificate that the server's is checked against.
    if (this.#mode !== 'disable' && parameters.get('sslcert') && !parameters.get('sslkey'))
      throw parameters.refusal(
        `${parameters.spelling('sslcert')} is the client's certificate, and needs sslkey. The server's belongs in sslrootcert`,
      )
  }

  async options(): Promise<ConnectionOptions | false> {
    const mode = this.#mode
    if (mode === 'disable') return false
    const [ca, cert, key, revoked] = await Promise.all([
      this.#parameters.get('sslrootcert') === 'system' ? undefined : this.#file('sslrootcert'),
      this.#file('sslcert'),
      this.#file('sslkey'),
      this.#file('sslcrl'),
    ])
    const passphrase = this.#parameters.get('sslpassword')
    return {
      ...this.#versions,
      ...(ca && { ca }),
      ...(cert && { cert }),
      ...(key && { key }),
      ...(passphrase && { passphrase }),
      // Node reads only the first list of a text, and refuses a text that has none.
      ...(revoked && { crl: revoked.toString().match(REVOCATION_LIST) ?? [revoked] }),
      rejectUnauthorized: mode === 'verify-full' || (ca !== undefined && mode !== 'no-verify'),
      ...(mode !== 'verify-full' && { checkServerIdentity: () => undefined }),
    }
  }

  async #file(name: ParameterName): Promise<Buffer | undefined> {
    const path = this.#parameters.get(name)
    return path === undefined ? undefined : await readFile(path)
  }
}

/** The strictest of `sslmode` and of the modes that other parameters demand. */
function modeOf(parameters: Parameters): Mode {
  const demands = demandsOf(parameters)
  const [first] = demands
  if (first !== undefined && parameters.inUrl('sslmode') === 'disable')
    throw parameters.refusal(
      `${parameters.spelling(first.name)} demands TLS, which sslmode=disable forbids: remove one of them`,
    )
  const modes = [parameters.oneOf('sslmode', MODES) ?? 'prefer', ...demands.map(({ mode }) => mode)]
  return MODES.findLast(mode => modes.includes(mode))!
}

/** The weakest mode that meets each parameter. */
function demandsOf(parameters: Parameters): { name: ParameterName; mode: Mode }[] {
  const rootCertificate = parameters.get('sslrootcert')
  const modeOfSslTrue = parameters.inUrl('sslmode') === undefined ? 'verify-full' : 'require'
  const byValue: [ParameterName, Record<string, Mode | undefined>][] = [
    [
      'ssl',
      {
        true: modeOfSslTrue,
        1: modeOfSslTrue,
        require: 'require',
        'no-verify': 'no-verify',
        false: undefined,
        0: undefined,
      },
    ],
    ['requiressl', { 1: 'require', 0: undefined }],
    ['sslaccept', { strict: 'verify-full', accept_invalid_certs: undefined }],
    ['sslnegotiation', { direct: 'require', postgres: undefined }],
    ['channel_binding', { require: 'require', prefer: undefined, disable: undefined }],
  ]
  const demands = byValue.flatMap(([name, modes]) => {
    const mode = modes[parameters.oneOf(name, Object.keys(modes)) ?? '']
    return mode === undefined ? [] : [{ name, mode }]
  })
  // Anyone can get a certificate from the system's authorities, so only its name proves something.
  if (rootCertificate === 'system') demands.push({ name: 'sslrootcert', mode: 'verify-full' })
  if (parameters.get('sslcrl') !== undefined)
    demands.push({ name: 'sslcrl', mode: rootCertificate === undefined ? 'verify-full' : 'verify-ca' })
  return demands
}
