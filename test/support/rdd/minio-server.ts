import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { S3 } from '@aws-sdk/client-s3'
import { sleep } from '../../../src/base/time/deadline.ts'
import { ciToolPath } from '../ci-tools.ts'
import { freePort } from '../net/free-port.ts'

const MINIO = process.env['MINIO_SERVER'] ?? ciToolPath('minio', 'minio')
const START_TIMEOUT_MS = 120_000

export const hasMinio = existsSync(MINIO)

export type AwsKeys = Record<'AWS_ACCESS_KEY_ID' | 'AWS_SECRET_ACCESS_KEY' | 'AWS_SESSION_TOKEN', string>

/** The server's root user. */
export const ROOT_KEYS = {
  AWS_ACCESS_KEY_ID: 'ROOTKEYID',
  AWS_SECRET_ACCESS_KEY: 'root-secret-51b0',
  AWS_SESSION_TOKEN: undefined,
}

export interface MinioServer {
  endpoint: string
  /** A client with `ROOT_KEYS`. */
  client: S3
  /** Keys with a session token, which the server has issued. */
  temporaryKeys: AwsKeys
}

/** Starts MinIO on loopback with an empty directory. It contacts no other host. */
export async function startMinio(resources: AsyncDisposableStack): Promise<MinioServer> {
  const { path } = resources.use(await mkdtempDisposable(join(tmpdir(), 'shoal-minio-')))
  const address = `127.0.0.1:${await freePort()}`
  const child = spawn(MINIO, ['server', 'data', '--address', address, '--certs-dir', 'certs', '--quiet'], {
    cwd: path,
    stdio: ['ignore', 'ignore', 'pipe'],
    env: {
      HOME: path,
      MINIO_ROOT_USER: ROOT_KEYS.AWS_ACCESS_KEY_ID,
      MINIO_ROOT_PASSWORD: ROOT_KEYS.AWS_SECRET_ACCESS_KEY,
      MINIO_UPDATE: 'off',
      MINIO_BROWSER: 'off',
      MINIO_CALLHOME_ENABLE: 'off',
    },
  })
  await once(child, 'spawn')
  let printed = ''
  child.stderr.on('data', (chunk: Buffer) => (printed += chunk.toString()))
  const exited = once(child, 'exit')
  const kill = (): void => void child.kill('SIGKILL')
  process.once('exit', kill)
  resources.defer(async () => {
    process.off('exit', kill)
    kill()
    await exited
  })
  const endpoint = `http://${address}`
  const client = new S3({
    endpoint,
    region: 'us-east-1',
    forcePathStyle: true,
    credentials: {
      accessKeyId: ROOT_KEYS.AWS_ACCESS_KEY_ID,
      secretAccessKey: ROOT_KEYS.AWS_SECRET_ACCESS_KEY,
    },
  })
  resources.defer(() => client.destroy())
  // The server issues keys only once it is fully initialized.
  for (const signal = AbortSignal.timeout(START_TIMEOUT_MS); ; await sleep(50)) {
    try {
      return { endpoint, client, temporaryKeys: await assumeRole(client, endpoint, signal) }
    } catch (cause) {
      if (child.exitCode !== null || signal.aborted)
        throw new Error(`MinIO did not start: ${printed}`, { cause })
    }
  }
}

/** One request to STS, signed by the S3 client so that the tests need no second SDK package. */
async function assumeRole(client: S3, endpoint: string, signal: AbortSignal): Promise<AwsKeys> {
  const { protocol, host, hostname } = new URL(endpoint)
  const request = { method: 'POST', body: 'Action=AssumeRole&Version=2011-06-15&DurationSeconds=43200' }
  const unsigned = { host, 'content-type': 'application/x-www-form-urlencoded' }
  const signer = await client.config.signer()
  const { headers } = await signer.sign(
    { ...request, protocol, hostname, path: '/', headers: unsigned },
    { signingService: 'sts' },
  )
  const answer = await (await fetch(endpoint, { ...request, headers, signal })).text()
  const field = (name: string): string => {
    const [, value] = new RegExp(`<${name}>([^<]+)<`).exec(answer) ?? []
    if (value === undefined) throw new Error(`STS answered ${answer}`)
    return value
  }
  return {
    AWS_ACCESS_KEY_ID: field('AccessKeyId'),
    AWS_SECRET_ACCESS_KEY: field('SecretAccessKey'),
    AWS_SESSION_TOKEN: field('SessionToken'),
  }
}
