import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import {
  failureOf,
  largeTable,
  localMesh,
  roleWith,
  untilConnections,
  valuesOf,
} from '../../../support/connectors/database.ts'
import { addAccessRules, enableTls } from '../../../support/connectors/servers.ts'
import { freePort } from '../../../support/net/free-port.ts'
import { testsPostgres, usePostgres } from '../../../support/postgres-server.ts'

const USES_TLS = 'select ssl from pg_stat_ssl where pid = pg_backend_pid()'
/** By the code in a connection's first packet. */
const OPENINGS: Record<number, string> = { 196_608: 'plain', 80_877_102: 'plain cancel', 80_877_103: 'tls' }

/** A proxy in front of the test's server, which records how each connection begins. */
async function watched(url: string): Promise<{ url: string; openings: string[] }> {
  const address = new URL(url)
  const serverPort = Number(address.port)
  const openings: string[] = []
  const sockets: Socket[] = []
  const proxy = createServer(client => {
    const server = connect(serverPort, '127.0.0.1')
    for (const socket of [client, server]) sockets.push(socket.on('error', () => {}))
    client.once('data', (packet: Buffer) => openings.push(OPENINGS[packet.readInt32BE(4)]!))
    client.pipe(server).pipe(client)
    // A socket that is closed with unread data is reset, and a pipe does not pass that on.
    client.once('close', () => server.destroy())
  })
  address.port = String(await freePort())
  await once(proxy.listen(Number(address.port), '127.0.0.1'), 'listening')
  onTestFinished(() => {
    proxy.close()
    for (const socket of sockets) socket.destroy()
  })
  return { url: address.href, openings }
}

describe.runIf(testsPostgres)('a server that admits some roles only with TLS, and some only without', () => {
  const postgres = usePostgres()
  const resources = new AsyncDisposableStack()
  let [formerCertificate, certificate] = ['', '']
  const urlOf = (role: string, query: string): string =>
    `${postgres().url.replace('//shoal:', `//${role}:`)}?${query}`
  const usesTls = async (url: string): Promise<unknown> =>
    (await localMesh().read.postgres(url, { query: USES_TLS }).first())['ssl']

  beforeAll(async () => {
    await postgres().client.query(largeTable('large'))
    for (const role of ['plain', 'secure', 'either']) await roleWith(postgres(), role, 'all on large')
    formerCertificate = await enableTls(resources, postgres(), 'IP:127.0.0.1')
    certificate = await enableTls(resources, postgres(), 'IP:127.0.0.1')
    await addAccessRules(postgres(), ['hostssl all plain all reject', 'hostnossl all secure all reject'])
  })
  afterAll(() => resources.disposeAsync())

  test.each(['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'])(
    'sslmode=%s connects wherever psql does, with TLS if the server admits that',
    async mode => {
      for (const role of ['plain', 'secure', 'either']) {
        const url = urlOf(role, `sslmode=${mode}&sslrootcert=${certificate}`)
        const ofPsql = await promisify(execFile)('psql', [url, '-XAtc', USES_TLS]).then(
          () => 'connected',
          (error: { code: unknown }) => (error.code === 2 ? 'refused' : error),
        )
        const expected = ofPsql === 'refused' ? ofPsql : mode !== 'disable' && role !== 'plain'
        expect([role, await usesTls(url).catch(() => 'refused')]).toEqual([role, expected])
      }
    },
  )

  test.each(['allow', 'prefer', 'require'])(
    'sslmode=%s fails on a certificate that is not trusted',
    async mode => {
      const { url, openings } = await watched(
        urlOf('either', `sslmode=${mode}&sslrootcert=${formerCertificate}`),
      )
      await expect(usesTls(url)).rejects.toThrow(/self.signed/)
      expect(openings).toEqual(['tls'])
    },
  )

  test.each([
    ['plain', 'sslmode=require', /rejects connection/],
    ['plain', 'sslmode=no-verify', /rejects connection/],
    ['plain', 'ssl=true', /self.signed/],
    ['either', 'sslrootcert=system', /self.signed/],
    ['plain', 'requiressl=1', /rejects connection/],
    ['plain', 'ssl=true&sslmode=prefer', /rejects connection/],
    ['plain', 'channel_binding=require', /rejects connection/],
    ['either', 'sslmode=require&sslaccept=strict', /self.signed/],
    ['either', 'dbname=nowhere', /does not exist/],
  ])('the role %s with %s makes no attempt in plain text', async (role, query, message) => {
    const { url, openings } = await watched(urlOf(role, query))
    await expect(usesTls(url)).rejects.toThrow(message)
    expect(openings).toEqual(['tls'])
  })

  test.each([
    'sslmode=require&channel_binding=require',
    'channel_binding=prefer',
    'require_auth=scram-sha-256',
  ])('%s connects to a server that has SCRAM and TLS', async query =>
    expect(await usesTls(urlOf('either', query))).toBe(true),
  )

  test.each(['trust', 'password', 'md5'])(
    'a login by %s is refused if the URL demands another one',
    async method => {
      const role = `by_${method}`
      await postgres().client.query(`set password_encryption = 'md5'`)
      await roleWith(postgres(), role)
      await addAccessRules(postgres(), [`host all ${role} all ${method}`])
      const name = method === 'trust' ? 'none' : method
      for (const query of ['require_auth=scram-sha-256', `require_auth=!${name}`])
        await expect(usesTls(urlOf(role, query))).rejects.toThrow(/which require_auth does not allow/)
      await expect(usesTls(urlOf(role, 'channel_binding=require'))).rejects.toThrow(/no channel binding/)
      for (const query of [
        `require_auth=scram-sha-256,${name}`,
        'require_auth=!scram-sha-256',
        'channel_binding=prefer',
        `sslmode=verify-full&sslrootcert=${certificate}`,
      ])
        expect(await usesTls(urlOf(role, query))).toBe(true)
    },
  )

  test('sslcrl refuses a certificate once it has been revoked', async () => {
    const cwd = dirname(certificate)
    writeFileSync(join(cwd, 'index'), '')
    writeFileSync(
      join(cwd, 'ca.cnf'),
      '[ca]\ndefault_ca = own\n[own]\ndatabase = index\ndefault_md = sha256\n',
    )
    const authority = (command: string) =>
      promisify(execFile)(
        'openssl',
        `ca -config ca.cnf -cert server.crt -keyfile server.key ${command}`.split(' '),
        { cwd },
      )
    // OpenSSL does not look for a trusted root in the list, so the server gets a certificate that the root has signed.
    const request =
      'req -x509 -key server.key -CA server.crt -CAkey server.key -subj /CN=leaf -addext subjectAltName=IP:127.0.0.1 -out leaf.crt'
    await promisify(execFile)('openssl', request.split(' '), { cwd })
    const serve = async (file: string): Promise<void> => {
      await postgres().client.query(`alter system set ssl_cert_file = '${file}'`)
      await postgres().client.query('select pg_reload_conf()')
      await expect.poll(() => valuesOf(postgres().client, 'show ssl_cert_file')).toEqual([file])
    }
    await serve(join(cwd, 'leaf.crt'))
    onTestFinished(() => serve(certificate))
    const url = urlOf('either', `sslrootcert=${certificate}&sslcrl=${join(cwd, 'list')}`)
    await authority('-gencrl -crldays 1 -out list')
    expect(await usesTls(url)).toBe(true)
    await authority('-revoke leaf.crt')
    await authority('-gencrl -crldays 1 -out list')
    await expect(usesTls(url)).rejects.toThrow(/revoked/)
    await expect(usesTls(`${url}&sslcrl=${certificate}`)).rejects.toThrow(/CRL/)
  })

  test('the version of TLS can be limited', async () => {
    const query = 'select version from pg_stat_ssl where pid = pg_backend_pid()'
    const url = urlOf('either', 'ssl_max_protocol_version=TLSv1.2')
    expect(await localMesh().read.postgres(url, { query }).first()).toEqual({ version: 'TLSv1.2' })
    await expect(usesTls(`${url}&ssl_min_protocol_version=TLSv1.3`)).rejects.toThrow(/cannot connect/)
  })

  test.each([
    ['plain', 'prefer', 'With'],
    ['plain', 'allow', 'With'],
    ['secure', 'prefer', 'Without'],
    ['secure', 'allow', 'Without'],
  ])('a wrong password of the role %s is named first with sslmode=%s', async (role, mode, other) => {
    const error = await failureOf(usesTls(urlOf(role, `sslmode=${mode}&password=wrong`)))
    expect(error.message).toMatch(
      new RegExp(`password authentication failed.*\n${other} TLS: pg_hba.conf rejects`),
    )
    expect(error.details).toMatchObject({ sqlState: '28P01' })
  })

  describe.each([
    { role: 'plain', mode: 'prefer', cancel: 'plain cancel' },
    { role: 'secure', mode: 'allow', cancel: 'tls' },
    { role: 'secure', mode: 'require', cancel: 'tls' },
  ])('the role $role with sslmode=$mode', ({ role, mode, cancel }) => {
    test('reads with several connections, and cancels all their statements', async () => {
      const { client } = postgres()
      const { url, openings } = await watched(urlOf(role, `sslmode=${mode}`))
      const stop = new AbortController()
      const where = 'pg_sleep(1000 + 0 * id) is not null'
      const reading = localMesh().read.postgres(url, 'large', { where }).count({ signal: stop.signal })
      const failed = expect(reading).rejects.toThrow('enough')
      await untilConnections(client, 3, `wait_event = 'PgSleep'`)
      openings.length = 0
      stop.abort(new Error('enough'))
      await failed
      await untilConnections(client, 0)
      expect(openings).toEqual([cancel, cancel, cancel])
    })

    test('saves and mirrors', async () => {
      const mesh = localMesh()
      const url = urlOf(role, `sslmode=${mode}`)
      await mesh.sql('select 0 as id').saveToPostgres(url, 'large')
      const { fetchedRows } = await mesh.mirrorPostgres(url, 'large', { into: 'large', columns: ['id'] })
      expect([String(fetchedRows)]).toEqual(await valuesOf(postgres().client, 'select count(*) from large'))
    })
  })
})
