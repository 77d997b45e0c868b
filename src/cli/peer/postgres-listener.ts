import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { invalidOption, type Logger } from '../../base/index.ts'
import type { Peer } from '../../node/index.ts'
import { DATABASES, isLoopbackHost, PostgresListener, type ListenerOptions } from '../../postgres/index.ts'
import { hostAndPort, parseHttpAddress, type HttpAddress } from '../../web/http-address.ts'
import type { QueryService } from '../../queries/index.ts'
import { hostOf, readCertificate, type HttpSettings } from './http-server.ts'
import type { StartRecord } from './start-record.ts'

/** File in the data directory with the last port used. Reusing the port keeps the URLs of dashboards valid. */
const PORT_FILE = 'postgres-port'

export type OpenListener = (peer: Peer, data: string, service: QueryService, log: Logger) => Promise<void>

/** Validates the settings before the peer starts. The listener stops with its peer. @throws CONFIG_INVALID, LOCAL_FILE */
export async function preparePostgres(
  address: string,
  settings: HttpSettings & Pick<StartRecord, 'postgresCert' | 'postgresKey'>,
): Promise<OpenListener> {
  const at = parseHttpAddress(address, '--postgres')
  const tls = await certificateFor(
    at,
    settings.postgresCert ?? settings.httpCert,
    settings.postgresKey ?? settings.httpKey,
  )
  return async (peer, data, service, log) => {
    const listener = new PostgresListener({
      ...service,
      tls,
      directory: data,
      readers: peer.readers,
      revisions: peer.revisions,
      meshKey: () => peer.meshKey(),
      addresses: () => peer.listening(),
      log: log.child({ part: 'postgres' }),
    })
    peer.beforeStop(deadline => listener.drain(deadline))
    const file = join(data, PORT_FILE)
    const last = Number(await readFile(file, 'utf8').catch(() => ''))
    const port = await listener.listen(at, last > 0 && last < 65_536 ? last : undefined)
    void listener.warmUp()
    await writeFile(file, `${port}\n`)
    const isWildcard = at.host === '0.0.0.0' || at.host === '::'
    const host = isWildcard ? (settings.httpHost?.[0] ?? hostOf(peer.addresses()[0] ?? '')) : at.host
    const url = `postgresql://${hostAndPort(host, port)}/${DATABASES.postgres}${isLoopbackHost(at.host) ? '' : '?sslmode=require'}`
    peer.tellPostgres(url)
    log.info({ url }, 'serves PostgreSQL clients')
  }
}

async function certificateFor(
  { host }: HttpAddress,
  cert: string | undefined,
  key: string | undefined,
): Promise<ListenerOptions['tls']> {
  if (cert !== undefined && key !== undefined) return await readCertificate(cert, key)
  if ((cert ?? key) === undefined && isLoopbackHost(host)) return undefined
  throw invalidOption(
    '--postgres',
    'TLS, which is required beyond loopback, needs both --postgres-cert and --postgres-key',
  )
}
