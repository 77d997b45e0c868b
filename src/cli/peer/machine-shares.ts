import { invalidOption, type ShoalError } from '../../base/errors.ts'
import { PEER } from '../../node/config.ts'
import { defaultWorkers, type Machine } from '../../node/control.ts'
import { hostAndPort, parseHttpAddress } from '../../web/http-address.ts'
import { humanBytes } from '../../base/units.ts'
import { listenAddress } from './listen-address.ts'
import type { StartRecord } from './start-record.ts'

/** One main thread keeps about this many workers busy in a shuffle. */
const WORKERS_PER_PEER = 8
const PORT_MAX = 65_535

/** The number of peers that suits a machine with this many workers. */
export function advisedPeers(workers: number): number {
  return Math.max(1, Math.floor(workers / WORKERS_PER_PEER))
}

/**
 * Divides a machine among its peers. Workers and memory are shared out, and ports count up. Resource labels stay with
 * the first peer, so that a task can still ask for all of them.
 * @param given The options for the whole machine. Others are as at the last start.
 * @param last For each peer, the options of its last start, if it had one.
 * @throws CONFIG_INVALID
 */
export function machineShares(
  machine: Machine,
  given: Partial<StartRecord>,
  last: readonly (StartRecord | undefined)[],
): StartRecord[] {
  const peers = last.length
  const known = last.filter(record => record !== undefined)
  const total = (key: 'workers' | 'memory'): number | undefined =>
    given[key] ?? (known.reduce((sum, record) => sum + (record[key] ?? 0), 0) || undefined)
  const memory = total('memory')
  const workers = total('workers') ?? defaultWorkers(machine, { memoryBytes: memory })
  if (workers < peers)
    throw invalid(
      `${peers} peers need a worker each, and this machine has ${workers}: give fewer, or more --workers`,
    )
  if (memory !== undefined && memory / peers < PEER.memoryBytesMin)
    throw invalid(
      `--memory is divided among ${peers} peers, and each needs ${humanBytes(PEER.memoryBytesMin)}`,
    )
  return last.map((own, index) => ({
    ...(own ?? optionsAt(known[0] ?? {}, index)),
    ...optionsAt(given, index),
    workers: Math.floor((workers + peers - 1 - index) / peers),
    ...(memory !== undefined && { memory: Math.floor(memory / peers) }),
  }))
}

/** Derives the options of a peer from those of the first. */
function optionsAt({ resources, ...options }: Partial<StartRecord>, index: number): Partial<StartRecord> {
  const { listen, announce, http, postgres } = options
  return {
    ...options,
    ...(resources !== undefined && index === 0 && { resources }),
    ...(listen !== undefined && { listen: shifted(listenAddress(listen), index, '--listen') }),
    ...(announce !== undefined && { announce: announce.map(each => shifted(each, index, '--announce')) }),
    ...(typeof http === 'string' && { http: shifted(http, index, '--http') }),
    ...(postgres !== undefined && { postgres: shifted(postgres, index, '--postgres') }),
  }
}

/** Adds `index` to the port of an address. One that leaves the port to the system stays as it is. */
export function shifted(address: string, index: number, option: string): string {
  if (index === 0) return address
  const next = (port: number): number => {
    if (port + index > PORT_MAX)
      throw invalid(`the ports of ${option} count up from ${port}, beyond ${PORT_MAX}`)
    return port + index
  }
  if (address.startsWith('/')) return address.replace(/(?<=\/tcp\/)\d+/, port => String(next(Number(port))))
  const { host, port = 0 } = parseHttpAddress(address, option)
  return port === 0 ? address : hostAndPort(host, next(port))
}

function invalid(reason: string): ShoalError {
  return invalidOption('--peers', reason)
}
