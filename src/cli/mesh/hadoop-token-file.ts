import { randomUUID } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { rename, rm, writeFile } from 'node:fs/promises'
import { messageOf } from '../../base/caught-value.ts'
import { ShoalError } from '../../base/errors.ts'
import { hadoopTokenFile, type HadoopService } from '../../web/hadoop-token.ts'
import { parseHttpAddress } from '../../web/http-address.ts'

/** Default HA name service, under which Hadoop's configuration can list several peers. */
const NAME_SERVICE = 'shoal'

/**
 * Writes a Hadoop credentials file, with one token entry for each address by which the client may reach a peer.
 * @param addresses `HOST:PORT`, or a name service
 * @throws CONFIG_INVALID, LOCAL_FILE
 */
export async function writeHadoopToken(
  path: string,
  token: string,
  addresses: readonly string[],
): Promise<void> {
  const services = await Promise.all([...new Set([NAME_SERVICE, ...addresses])].map(servicesOf))
  // An existing file may be readable by others, so it is replaced rather than overwritten.
  const draft = `${path}.${randomUUID()}`
  try {
    await writeFile(draft, hadoopTokenFile(token, services.flat()), { mode: 0o600, flag: 'wx' })
    await rename(draft, path)
  } catch (error) {
    await rm(draft, { force: true }).catch(() => {})
    const [reason = ''] = messageOf(error).split(',', 1)
    throw new ShoalError('LOCAL_FILE', { path, reason }, `cannot write ${path}: ${reason}`)
  }
}

/** A proxy may add TLS, so each address gets both kinds. */
async function servicesOf(address: string): Promise<HadoopService[]> {
  const { host, port } = parseHttpAddress(address, '--address')
  if (port === undefined) {
    return [
      { name: `ha-webhdfs:${host}`, isSecure: false },
      { name: `ha-swebhdfs:${host}`, isSecure: true },
    ]
  }
  // Hadoop looks for the IP address, or for the name where it is configured so.
  const found = await lookup(host, { all: true }).catch(() => [])
  const hosts = new Set([host, ...found.map(each => each.address)])
  return [...hosts].flatMap(each => [false, true].map(isSecure => ({ name: `${each}:${port}`, isSecure })))
}
