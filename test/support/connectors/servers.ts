import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { requiresTools } from '../ci-tools.ts'
import { freePort } from '../net/free-port.ts'
import { serverFolder, type PostgresServer } from '../postgres-server.ts'
import { waitFor } from '../wait-for.ts'
import { valuesOf } from './database.ts'

const PGBOUNCER = process.env['PGBOUNCER'] ?? '/usr/sbin/pgbouncer'

export const testsPgBouncer = requiresTools || existsSync(PGBOUNCER)

/** Starts a pooler in transaction mode. @returns the URL through it */
export async function startPgBouncer(
  resources: AsyncDisposableStack,
  server: PostgresServer,
  poolSize: number,
): Promise<string> {
  const { folder, options } = serverFolder(resources)
  const url = new URL(server.url)
  const port = await freePort()
  writeFileSync(join(folder, 'users'), `"${url.username}" "${url.password}"\n`)
  const settings = [
    '[databases]',
    `postgres = host=127.0.0.1 port=${url.port}`,
    '[pgbouncer]',
    'listen_addr = 127.0.0.1',
    `listen_port = ${port}`,
    'unix_socket_dir =',
    'auth_type = scram-sha-256',
    'auth_file = users',
    'pool_mode = transaction',
    `default_pool_size = ${poolSize}`,
  ]
  writeFileSync(join(folder, 'settings.ini'), `${settings.join('\n')}\n`)
  const child = spawn(PGBOUNCER, ['settings.ini'], { ...options, stdio: ['ignore', 'ignore', 'pipe'] })
  await once(child, 'spawn')
  let printed = ''
  child.stderr.on('data', (chunk: Buffer) => (printed += chunk.toString()))
  const exited = once(child, 'exit')
  resources.defer(async () => {
    child.kill('SIGKILL')
    await exited
  })
  await waitFor('PgBouncer to start', () => printed.includes('process up') || child.exitCode !== null)
  if (child.exitCode !== null) throw new Error(`PgBouncer did not start: ${printed}`)
  url.port = String(port)
  return url.href
}

/** Turns TLS on until disposal, with a certificate that has signed itself. @returns its path */
export async function enableTls(
  resources: AsyncDisposableStack,
  { client }: PostgresServer,
  subjectAltName: string,
): Promise<string> {
  const { folder, options } = serverFolder(resources)
  const [certificate, key] = [join(folder, 'server.crt'), join(folder, 'server.key')]
  const request = 'req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -subj /CN=test -addext'
  await promisify(execFile)(
    'openssl',
    [...request.split(' '), `subjectAltName=${subjectAltName}`, '-out', certificate, '-keyout', key],
    options,
  )
  chmodSync(key, 0o600)
  await client.query(`alter system set ssl_cert_file = '${certificate}'`)
  await client.query(`alter system set ssl_key_file = '${key}'`)
  const turn = async (value: string): Promise<void> => {
    await client.query(`alter system set ssl = ${value}`)
    await client.query('select pg_reload_conf()')
    await waitFor(`ssl = ${value}`, async () => (await valuesOf(client, 'show ssl'))[0] === value)
  }
  await turn('on')
  resources.defer(() => turn('off'))
  return certificate
}

/** Puts lines before the others of `pg_hba.conf`, for as long as the server runs. */
export async function addAccessRules({ client }: PostgresServer, rules: readonly string[]): Promise<void> {
  const [path] = await valuesOf(client, 'show hba_file')
  writeFileSync(path!, `${rules.join('\n')}\n${readFileSync(path!, 'utf8')}`)
  const loadedAt = async (): Promise<unknown> => (await valuesOf(client, 'select pg_conf_load_time()'))[0]
  const before = await loadedAt()
  await client.query('select pg_reload_conf()')
  await waitFor('the rules to be loaded', async () => (await loadedAt()) !== before)
}
