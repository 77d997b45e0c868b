import { createRequire } from 'node:module'
import type * as Sdk from '@aws-sdk/client-s3'
import { LRUCache } from 'lru-cache'
import { messageOf } from '../../../base/caught-value.ts'
import { raceAbort, type AbortOptions } from '../../../base/time/deadline.ts'
import { ShoalError } from '../../../base/errors.ts'
import { unwatched } from '../../../closure/index.ts'
import type { S3Access } from '../../plan/remote-access.ts'
import { REMOTE } from './config.ts'
import {
  changed,
  isTransientStatus,
  networkFailure,
  remoteFailure,
  withRetries,
  TransientError,
} from './requests.ts'

const SDK_PACKAGE = '@aws-sdk/client-s3'
const TRANSIENT_ERRORS = new Set([
  'RequestTimeout',
  'RequestTimeTooSkewed',
  'InternalError',
  'SlowDown',
  'ConditionalRequestConflict',
])

const require = createRequire(import.meta.url)
const clients = new LRUCache<string, S3Client>({ max: 16 })
let located: { variables: string; place: Promise<S3Access> } | undefined

/** @throws PACKAGE_MISSING */
function loadSdk(): typeof Sdk {
  try {
    return unwatched(() => require('@aws-sdk/client-s3') as typeof Sdk)
  } catch (cause) {
    throw new ShoalError(
      'PACKAGE_MISSING',
      { package: SDK_PACKAGE, peer: '' },
      `s3:// paths need the AWS SDK: run \`npm install ${SDK_PACKAGE}\` where Shoal is installed, for the program and on the peers`,
      { cause },
    )
  }
}

/** Clients are recreated when one of these changes. */
function awsVariables(): string {
  return JSON.stringify(Object.entries(process.env).filter(([name]) => name.startsWith('AWS_')))
}

async function locate(): Promise<S3Access> {
  const { config } = new (loadSdk().S3Client)({})
  const endpoint = await config.serviceConfiguredEndpoint?.()
  const region = await config.region().catch(() => process.env['AWS_DEFAULT_REGION'] || 'us-east-1')
  if (!endpoint) return { region }
  const url = URL.parse(endpoint)
  if (url !== null && /^https?:$/.test(url.protocol) && url.username + url.password + url.search === '')
    return { endpoint, region }
  const reason = 'must be a URL such as http://host:9000, without a password or query'
  throw new ShoalError('CONFIG_INVALID', { option: 'AWS_ENDPOINT_URL', reason }, `AWS_ENDPOINT_URL ${reason}`)
}

type Send<T> = (s3: Sdk.S3, options: { abortSignal: AbortSignal }) => Promise<T>

/**
 * Wraps the AWS SDK, an optional dependency, for `Bucket`: one client for each endpoint and set of credentials. It
 * retries by itself instead of through the SDK, and turns the SDK's errors into Shoal's, without any credentials.
 */
export class S3Client {
  /** Endpoint and region, without credentials. */
  readonly place: S3Access
  readonly #given: S3Access['credentials']
  #signing: Sdk.S3 | undefined
  #anonymous: Sdk.S3 | undefined
  #anonymousUntilMs = 0

  private constructor({ credentials, ...place }: S3Access) {
    // Eagerly, so that a task without the SDK fails before doing any work.
    loadSdk()
    this.place = place
    this.#given = credentials
  }

  static of(access: S3Access): S3Client {
    const key = JSON.stringify(access) + (access.credentials === undefined ? awsVariables() : '')
    const client = clients.get(key) ?? new S3Client(access)
    clients.set(key, client)
    return client
  }

  /** With the settings and credentials of this process. @throws PACKAGE_MISSING, CONFIG_INVALID */
  static async own(): Promise<S3Client> {
    const variables = awsVariables()
    if (located?.variables !== variables) located = { variables, place: unwatched(locate) }
    return S3Client.of(await located.place)
  }

  /** What another process needs to send requests as this one does. */
  async access({ signal }: AbortOptions): Promise<S3Access> {
    return {
      ...this.place,
      credentials: await withRetries('s3://', { signal }, each => this.#credentials('s3://', each)),
    }
  }

  /** Sends a request, and retries transient failures. @throws NOT_FOUND, REMOTE_FILE */
  send<T>(path: string, options: AbortOptions & { timeoutMs?: number }, send: Send<T>): Promise<T> {
    return withRetries(path, options, signal => this.sendOnce(path, signal, send))
  }

  /** @throws TransientError, NOT_FOUND, REMOTE_FILE */
  async sendOnce<T>(path: string, abortSignal: AbortSignal, send: Send<T>): Promise<T> {
    const credentials = await this.#credentials(path, abortSignal)
    const s3 = credentials === 'anonymous' ? (this.#anonymous ??= this.#connect(credentials)) : this.#signer()
    try {
      return await raceAbort(
        unwatched(() => send(s3, { abortSignal })),
        abortSignal,
      )
    } catch (error) {
      throw this.#failure(path, error, credentials)
    }
  }

  #signer(): Sdk.S3 {
    return (this.#signing ??= this.#connect(this.#given))
  }

  async #credentials(path: string, signal: AbortSignal): Promise<NonNullable<S3Access['credentials']>> {
    if (this.#given !== undefined) return this.#given
    if (performance.now() < this.#anonymousUntilMs) return 'anonymous'
    const { config } = this.#signer()
    try {
      const { accessKeyId, secretAccessKey, sessionToken } = await raceAbort(
        unwatched(() => config.credentials()),
        signal,
      )
      return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) }
    } catch (error) {
      const reason = messageOf(error)
      if (!reason.includes('from any providers'))
        throw remoteFailure(path, `the AWS credentials cannot be loaded: ${reason}`)
      this.#anonymousUntilMs = performance.now() + REMOTE.anonymousMs
      return 'anonymous'
    }
  }

  #connect(credentials: S3Access['credentials']): Sdk.S3 {
    const { endpoint, region } = this.place
    const config: Sdk.S3ClientConfig = {
      region,
      // Other servers rarely have a host name for each bucket.
      ...(endpoint !== undefined && { endpoint, forcePathStyle: !/\.amazonaws\.com\b/.test(endpoint) }),
      ignoreConfiguredEndpointUrls: true,
      followRegionRedirects: true,
      // The SDK's own retries have a budget that throttling uses up.
      maxAttempts: 1,
      // Many other servers refuse these checksums. The signature covers a body's SHA-256.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      ...(credentials === 'anonymous'
        ? {
            credentials: { accessKeyId: '', secretAccessKey: '' },
            signer: { sign: async request => request },
          }
        : credentials !== undefined && { credentials: { ...credentials } }),
    }
    return unwatched(() => new (loadSdk().S3)(config))
  }

  #failure(path: string, error: unknown, credentials: NonNullable<S3Access['credentials']>): Error {
    if (!(error instanceof loadSdk().S3ServiceException)) return networkFailure(path, error)
    const { name, message, $metadata, $response } = error
    const status = $metadata.httpStatusCode ?? 0
    if (status === 412 || status === 416) return changed(path)
    if (name === 'NoSuchBucket')
      return new ShoalError('NOT_FOUND', { path }, `${path}: the bucket does not exist`)
    if (status === 404) return new ShoalError('NOT_FOUND', { path }, `${path} does not exist`)
    const secrets = credentials === 'anonymous' ? [] : Object.values(credentials)
    // The answer to HEAD has no body.
    const said = message.startsWith('Unknown') ? '' : ` ${name}: ${message.replace(/\.$/, '')}`
    const reason = `S3 answered ${status}${secrets.reduce((text, secret) => text.replaceAll(secret, '…'), said)}`
    if (isTransientStatus(status) || TRANSIENT_ERRORS.has(name))
      return new TransientError(reason, { retryAfter: $response?.headers['retry-after'] })
    const hint =
      credentials === 'anonymous'
        ? '; no AWS credentials were found (a detached job uses those of the peers)'
        : name === 'ExpiredToken'
          ? '; tasks keep the credentials that the program had when the job began'
          : ''
    return remoteFailure(path, reason + hint)
  }
}
