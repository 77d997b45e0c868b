import { once } from 'node:events'
import {
  createServer,
  request,
  type IncomingMessage,
  type RequestListener,
  type ServerResponse,
} from 'node:http'
import type { AddressInfo } from 'node:net'
import { devNull } from 'node:os'
import { buffer } from 'node:stream/consumers'
import type { S3 } from '@aws-sdk/client-s3'
import { afterAll, afterEach, beforeAll } from 'vitest'
import { REMOTE } from '../../../src/rdd/io/remote/config.ts'
import { requiresTools } from '../ci-tools.ts'
import { hasMinio, startMinio, type AwsKeys, type MinioServer } from './minio-server.ts'

export const hasS3 = requiresTools || hasMinio
if (!hasS3)
  console.warn(
    'skipped: the tests of S3, which need MinIO. Run scripts/test/install-tools.sh, or set MINIO_SERVER',
  )

/** For servers that check no signatures. */
export const PROGRAM_KEYS = {
  AWS_ACCESS_KEY_ID: 'PROGRAMKEYID',
  AWS_SECRET_ACCESS_KEY: 'program-secret-3f9a',
  AWS_SESSION_TOKEN: 'program-token-77c1',
}

/** A web server on loopback. */
export async function serve(listener: RequestListener): Promise<{ url: string } & AsyncDisposable> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections()
      await server[Symbol.asyncDispose]()
    },
  }
}

/** Overrides the remote I/O limits in this process until the result is disposed of. */
export function withLimits(limits: Partial<Record<keyof typeof REMOTE, number>>): Disposable {
  const before = { ...REMOTE }
  Object.assign(REMOTE, limits)
  return { [Symbol.dispose]: () => void Object.assign(REMOTE, before) }
}

export interface Seen {
  method: string
  url: string
  range: string | undefined
  /** The access key that signed it. */
  signer: string | undefined
}

/**
 * `break` sends half of the response body and `lose` sends no response; both then close the connection. `empty`
 * responds as if the object were empty.
 */
type Fault = 'throttle' | 'deny' | 'break' | 'lose' | 'empty' | undefined

/** MinIO behind a proxy that records requests and injects faults. */
export class TestS3 {
  seen: Seen[] = []
  fault: (request: Seen) => Fault | Promise<Fault> = () => undefined
  /** The environment variables that make a process use this server and no other host. */
  variables: Record<string, string> = {}
  readonly #resources = new AsyncDisposableStack()
  #server: MinioServer | undefined
  #buckets = 0

  /** A client that bypasses the proxy. */
  get direct(): S3 {
    return this.#server!.client
  }

  /** The keys in `variables`. */
  get programKeys(): AwsKeys {
    return this.#server!.temporaryKeys
  }

  async start(): Promise<void> {
    this.#server = await startMinio(this.#resources)
    const { endpoint } = this.#server
    const proxy = this.#resources.use(
      await serve(
        (incoming, outgoing) =>
          void this.#forward(endpoint, incoming, outgoing).catch(() => outgoing.destroy()),
      ),
    )
    this.variables = {
      AWS_ENDPOINT_URL: proxy.url,
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_CONFIG_FILE: devNull,
      AWS_SHARED_CREDENTIALS_FILE: devNull,
      ...this.programKeys,
    }
  }

  async stop(): Promise<void> {
    await this.#resources.disposeAsync()
  }

  /** A new bucket, as `s3://name`. */
  async bucket(objects: Record<string, string | Uint8Array> = {}): Promise<string> {
    const name = `bucket-${++this.#buckets}`
    await this.direct.createBucket({ Bucket: name })
    for (const [key, content] of Object.entries(objects)) await this.put(`s3://${name}/${key}`, content)
    return `s3://${name}`
  }

  async put(path: string, content: string | Uint8Array): Promise<void> {
    await this.direct.putObject({ ...named(path), Body: Buffer.from(content) })
  }

  async get(path: string): Promise<Buffer> {
    return Buffer.from(await (await this.direct.getObject(named(path))).Body!.transformToByteArray())
  }

  async keys(bucket: string): Promise<string[]> {
    const { Contents = [] } = await this.direct.listObjectsV2({ Bucket: named(bucket).Bucket })
    return Contents.map(({ Key }) => Key!)
  }

  /** The keys of the uploads that are neither completed nor aborted. */
  async uploads(bucket: string): Promise<string[]> {
    const list = async (Prefix?: string): Promise<string[]> => {
      const { Uploads = [] } = await this.direct.listMultipartUploads({
        Bucket: named(bucket).Bucket,
        Prefix,
      })
      return Uploads.map(({ Key }) => Key!)
    }
    // Without a key, MinIO lists the uploads of all buckets.
    const keys = [...new Set(await list())].sort()
    return (await Promise.all(keys.map(key => list(key)))).flat()
  }

  async #forward(endpoint: string, incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    const { method = '', url = '' } = incoming
    const { expect: _, ...headers } = incoming.headers
    const seen = {
      method,
      url,
      range: headers.range,
      signer: /Credential=(\w+)/.exec(headers.authorization ?? '')?.[1],
    }
    const sent = await buffer(incoming)
    this.seen.push(seen)
    const fault = await this.fault(seen)
    if (fault === 'empty') return void outgoing.writeHead(200, { 'content-length': 0, etag: '"0"' }).end()
    if (fault === 'throttle' || fault === 'deny') {
      const [status, code] = fault === 'deny' ? [403, 'AccessDenied'] : [503, 'SlowDown']
      outgoing
        .writeHead(status)
        .end(`<Error><Code>${code}</Code><Message>Not for ${seen.signer}.</Message></Error>`)
      return
    }
    const forwarded = request(endpoint, { method, path: url, headers, agent: false }).end(sent)
    const [answer] = (await once(forwarded, 'response')) as [IncomingMessage]
    const body = await buffer(answer)
    if (fault === 'lose') return void outgoing.destroy()
    outgoing.writeHead(answer.statusCode!, answer.headers)
    if (fault === 'break')
      outgoing.write(body.subarray(0, Math.ceil(body.length / 2)), () => outgoing.destroy())
    else outgoing.end(body)
  }
}

/** An S3 server for the tests of a file or suite. While they run, its variables replace all `AWS_*` variables. */
export function useS3(): TestS3 {
  const s3 = new TestS3()
  let before: Record<string, string | undefined> = {}
  beforeAll(async () => {
    before = setAwsVariables({ AWS_EC2_METADATA_DISABLED: 'true' })
    await s3.start()
    setAwsVariables(s3.variables)
  })
  afterEach(() => {
    s3.fault = () => undefined
    s3.seen = []
    setAwsVariables(s3.variables)
  })
  afterAll(async () => {
    setAwsVariables(before)
    await s3.stop()
  })
  return s3
}

/** Replaces all `AWS_*` environment variables, and returns the previous ones. */
export function setAwsVariables(
  variables: Record<string, string | undefined>,
): Record<string, string | undefined> {
  const before = Object.entries(process.env).filter(([name]) => name.startsWith('AWS_'))
  for (const [name] of before) delete process.env[name]
  for (const [name, value] of Object.entries(variables)) if (value !== undefined) process.env[name] = value
  return Object.fromEntries(before)
}

function named(path: string): { Bucket: string; Key: string } {
  const [Bucket = '', ...names] = path.slice('s3://'.length).split('/')
  return { Bucket, Key: names.join('/') }
}
