import { execFile, execFileSync, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { chownSync, existsSync, globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Client } from 'pg'
import { afterAll, beforeAll } from 'vitest'
import { requiresTools } from './ci-tools.ts'
import { freePort } from './net/free-port.ts'
import { waitFor } from './wait-for.ts'

/** Debian keeps the server's programs off the PATH. */
const BIN = process.env['POSTGRES_BIN'] ?? globSync('/usr/lib/postgresql/*/bin').findLast(hasServer)
const START_TIMEOUT_MS = 120_000

/** Whether to run the PostgreSQL tests. With `requiresTools`, they run and fail if PostgreSQL is missing. */
export const testsPostgres = requiresTools || (BIN !== undefined && hasServer(BIN))

export interface PostgresServer {
  url: string
  client: Client
  /** The server finds compiled locales here. */
  folder: string
}

/** A server with an empty database for all tests of a file or suite. */
export function usePostgres(): () => PostgresServer {
  const resources = new AsyncDisposableStack()
  let server: PostgresServer | undefined
  beforeAll(async () => {
    server = await startPostgres(resources)
  })
  afterAll(() => resources.disposeAsync())
  return () => {
    if (server === undefined) throw new Error('the server is there only while tests run')
    return server
  }
}

/** A temporary folder, and the options for the programs of a server that runs in it. */
export function serverFolder(resources: AsyncDisposableStack) {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-postgres-'))
  const remove = (): void => rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  resources.defer(remove)
  const owner = serverOwner()
  if (owner !== undefined) chownSync(folder, owner.uid, owner.gid)
  return { folder, remove, options: { cwd: folder, env: { LC_ALL: 'C', LOCPATH: folder }, ...owner } }
}

/**
 * Starts a server in a temporary folder, on a free port of loopback, with a random password.
 * @param primary Makes it a standby of this server.
 */
export async function startPostgres(
  resources: AsyncDisposableStack,
  primary?: PostgresServer,
): Promise<PostgresServer> {
  if (BIN === undefined) throw new Error('PostgreSQL is missing. Install it, or set POSTGRES_BIN.')
  const { folder, remove, options } = serverFolder(resources)
  const password = primary === undefined ? randomBytes(16).toString('hex') : new URL(primary.url).password
  writeFileSync(join(folder, 'password'), password)
  const account = ['--username=shoal', '--pwfile=password', '--auth=scram-sha-256']
  const [program, ...args] =
    primary === undefined
      ? ['initdb', '--encoding=UTF8', ...account]
      : ['pg_basebackup', `--dbname=${primary.url}`, '--write-recovery-conf', '--checkpoint=fast']
  await promisify(execFile)(join(BIN, program), [...args, '--no-sync', '--pgdata=data'], {
    ...options,
    timeout: START_TIMEOUT_MS,
  })

  const port = await freePort()
  const settings = [
    '--listen_addresses=127.0.0.1',
    `--port=${port}`,
    '--unix_socket_directories=',
    '--fsync=off',
  ]
  const child = spawn(join(BIN, 'postgres'), ['-D', 'data', ...settings], {
    ...options,
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  await once(child, 'spawn')
  let printed = ''
  child.stderr.on('data', (chunk: Buffer) => (printed += chunk.toString()))
  const exited = once(child, 'exit')
  // Unlike SIGKILL, an immediate shutdown ends the server's other processes and frees its shared memory.
  const stop = (): void => void child.kill('SIGQUIT')
  const abandon = (): void => {
    stop()
    remove()
  }
  process.once('exit', abandon)
  resources.defer(async () => {
    process.off('exit', abandon)
    stop()
    await exited
  })

  const isReady = (): boolean => /ready to accept (?:read.only )?connections/.test(printed)
  await waitFor('PostgreSQL to start', () => isReady() || child.exitCode !== null, START_TIMEOUT_MS)
  if (!isReady()) throw new Error(`PostgreSQL did not start: ${printed}`)
  const url = `postgres://shoal:${password}@127.0.0.1:${port}/postgres`
  const client = new Client({ connectionString: url, connectionTimeoutMillis: START_TIMEOUT_MS })
  await client.connect()
  resources.defer(() => client.end())
  return { url, client, folder }
}

function hasServer(folder: string): boolean {
  return existsSync(join(folder, 'postgres'))
}

/** PostgreSQL refuses to run as root. */
function serverOwner(): { uid: number; gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined
  const id = (flag: string): number => Number(execFileSync('id', [flag, 'nobody'], { encoding: 'utf8' }))
  return { uid: id('-u'), gid: id('-g') }
}
