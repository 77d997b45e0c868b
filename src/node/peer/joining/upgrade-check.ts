import { hasCode, type Logger } from '../../../base/index.ts'
import { ClientTransport, readMeshKey } from '../../../net/client.ts'
import { PEER } from '../../config.ts'
import { readMeshRecord } from '../../disk/data-directory.ts'
import { KnownAddresses } from '../../disk/known-addresses.ts'
import type { PeerOptions } from '../../peer-options.ts'
import { VERSION } from '../../version.ts'

/** Seeds that a new peer asks for their release. */
const SEEDS_MAX = 3

/**
 * Refuses an upgrade that skips a release, before `startPeer` opens anything. It connects to the other peers as a
 * client and only reads the data directory, so the old release can start on it again. Only the first start with a
 * release checks: one outdated peer must not keep the others down.
 * @throws TOO_OLD. Any other failure is left to the start itself, which reports it better.
 */
export async function checkUpgrade(options: PeerOptions, log: Logger): Promise<void> {
  const { dataDirectory, meshKey, join = [], signal } = options
  const record = await readMeshRecord(dataDirectory).catch(() => undefined)
  if (record?.release === VERSION) return
  const secret = await readMeshKey(dataDirectory).catch(() => meshKey)
  if (secret === undefined) return
  await using known = new KnownAddresses(dataDirectory, log)
  await using client = new ClientTransport({ secret, name: 'upgrade check', logger: log })
  const probe = async (address: string): Promise<void> => {
    try {
      await client.dialAddress(address, { signal, timeoutMs: PEER.upgradeCheckMs })
    } catch (error) {
      if (hasCode(error, 'TOO_OLD')) throw error
    }
  }
  // A new peer has no data to protect, and `shoal up` names all running peers as its seeds.
  const seeds = record === undefined ? join.slice(0, SEEDS_MAX) : join
  await Promise.all(Array.from(new Set([...seeds, ...(await known.read())]), probe))
}
