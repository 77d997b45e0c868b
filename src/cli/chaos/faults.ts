import { open } from 'node:fs/promises'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { below, hasCode, pick, shuffled, ShoalError, sleep, type Random } from '../../base/index.ts'
import { asBlockId } from '../../base/ids.ts'
import type { HistoryRecorder } from '../../chaos/index.ts'
import { blockDataPath } from '../../dht/index.ts'
import type { Mesh, MeshDirectory } from '../../node/index.ts'
import { killWorker } from './kill-worker.ts'
import type { FaultName } from './names.ts'
import { runningPeers, startPeer, type RunningPeer } from '../peer/local-peers.ts'
import { readStartRecord } from '../peer/start-record.ts'
import { signalProcess } from '../../node/control.ts'

export interface FaultContext {
  directory: MeshDirectory
  random: Random
  recorder: HistoryRecorder
  /** Mesh directory reserved for the files that faults write. */
  path: string
  round: number
  /** This and the next are for restarting a peer whose start record lacks them. */
  workers: number
  allowChaos: boolean
  attach: (peer: RunningPeer | undefined, signal: AbortSignal) => Promise<Mesh>
  signal: AbortSignal
}

/** Bounds on how long a peer stays killed, paused, partitioned or out of disk space. */
const FAULT_MS_MIN = 1_000
const FAULT_MS_MAX = 6_000
const CORRUPT_FILE_BYTES = 200_000

type Fault = (peers: readonly RunningPeer[], context: FaultContext) => Promise<string>

/** Each function injects a fault, heals it, and returns a description. */
const FAULTS: Record<FaultName, Fault> = {
  kill,
  'kill-worker': killOneWorker,
  pause,
  cut,
  corrupt,
  fill,
}

/** @returns a description of the fault. @throws if the mesh did not recover from it */
export async function injectFault(name: FaultName, context: FaultContext): Promise<string> {
  const peers = shuffled(context.random, await runningPeers(context.directory))
  return await FAULTS[name](peers, context)
}

async function kill(peers: readonly RunningPeer[], context: FaultContext): Promise<string> {
  const peer = first(peers)
  const ms = faultMs(context.random)
  signalProcess(peer, 'SIGKILL', context.directory.path)
  // The peer is started again even when the run is cancelled.
  await sleep(ms, context).catch(() => {})
  await restartPeer(context, peer.name)
  return `killed ${peer.name}, started it again after ${ms} ms`
}

/** A worker crash may only slow its job down; no peer may exit. */
async function killOneWorker(peers: readonly RunningPeer[], context: FaultContext): Promise<string> {
  await using mesh = await context.attach(undefined, context.signal)
  const done = await killWorker(mesh, peers, context)
  const pids = new Set((await runningPeers(context.directory)).map(({ pid }) => pid))
  const ended = peers.filter(({ pid }) => !pids.has(pid)).map(({ name }) => name)
  if (ended.length === 0) return done
  const reason = `${ended.join(', ')} exited when a worker was killed`
  throw new ShoalError('INTERNAL', { reason }, reason)
}

export async function restartPeer(
  { directory, workers, allowChaos }: Pick<FaultContext, 'directory' | 'workers' | 'allowChaos'>,
  name: string,
): Promise<void> {
  const join = await directory.addresses()
  const { signal } = new AbortController()
  // A peer that was started with `shoal peer` has no start record.
  const record = await readStartRecord(directory, name)
  await startPeer(directory, { workers, allowChaos, ...record, name, join, signal })
}

async function pause(peers: readonly RunningPeer[], context: FaultContext): Promise<string> {
  const peer = first(peers)
  const ms = faultMs(context.random)
  signalProcess(peer, 'SIGSTOP', context.directory.path)
  try {
    await sleep(ms, context)
  } finally {
    signalProcess(peer, 'SIGCONT', context.directory.path)
  }
  return `paused ${peer.name} for ${ms} ms`
}

async function cut(peers: readonly RunningPeer[], context: FaultContext): Promise<string> {
  const ms = faultMs(context.random)
  const minority = peers.slice(0, Math.max(1, Math.floor((peers.length - 1) / 2)))
  const ids = await idsOf(context)
  const others = [...ids].filter(([name]) => !minority.some(peer => peer.name === name)).map(([, id]) => id)
  for (const peer of minority) {
    await using mesh = await context.attach(peer, context.signal)
    await requireChaosAllowed(mesh.cutOff(others, ms, context))
  }
  await sleep(ms, context)
  return `cut ${minority.map(({ name }) => name).join(', ')} off from the others for ${ms} ms`
}

async function fill(peers: readonly RunningPeer[], context: FaultContext): Promise<string> {
  const ms = faultMs(context.random)
  const peer = first(peers)
  await using mesh = await context.attach(peer, context.signal)
  await requireChaosAllowed(mesh.fillDisk(ms, context))
  await sleep(ms, context)
  return `filled the disk of ${peer.name} for ${ms} ms`
}

/** Flips a bit in one replica of a new file, and reads the file through that replica's holder. */
async function corrupt(peers: readonly RunningPeer[], context: FaultContext): Promise<string> {
  const { random, recorder, directory, signal } = context
  const path = `${context.path}/${context.round}`
  const content = `${context.round} `.repeat(CORRUPT_FILE_BYTES / 10)
  await using mesh = await context.attach(undefined, signal)
  const created = recorder.begin('chaos', 'create', path, content)
  await mesh.fs.put(path, Readable.from([Buffer.from(content)]), { parents: true, format: 'binary', signal })
  created.end({ ok: null })
  const { partitions } = await mesh.fs.locate(path, { signal })
  const [place] = partitions
  const ids = await idsOf(context)
  const holders = peers.filter(({ name }) => place?.holders.some(holder => holder === ids.get(name)))
  if (place === undefined || holders.length < 2)
    return 'nothing: a replica is corrupted only if there is another one'
  const victim = holders[0]!
  await flip(blockDataPath(directory.dataDirectory(victim.name), asBlockId(place.blockId)), random)
  await using reader = await context.attach(victim, signal)
  const read = recorder.begin('chaos', 'read', path)
  read.end({ ok: await text(reader.fs.get(path, { signal })) })
  return `flipped a byte of ${path} on ${victim.name} and read it there`
}

async function flip(path: string, random: Random): Promise<void> {
  await using file = await open(path, 'r+')
  const { size } = await file.stat()
  const at = below(random, size)
  const byte = Buffer.alloc(1)
  await file.read(byte, 0, 1, at)
  byte[0] = byte[0]! ^ (1 << below(random, 8))
  await file.write(byte, 0, 1, at)
  await file.sync()
}

async function idsOf({ attach, signal }: FaultContext): Promise<Map<string, string>> {
  await using mesh = await attach(undefined, signal)
  const { members } = await mesh.status({ signal })
  return new Map(members.map(({ name, peerId }) => [name, peerId]))
}

async function requireChaosAllowed(request: Promise<void>): Promise<void> {
  try {
    await request
  } catch (error) {
    if (!hasCode(error, 'UNKNOWN_MESSAGE')) throw error
    throw new ShoalError(
      'CONFIG_INVALID',
      { option: '--actions', reason: 'the peers do not allow fault injection' },
      'cut and fill need peers that allow fault injection: start them with `shoal up --allow-chaos` (after `shoal down`), or leave these two out',
      { cause: error },
    )
  }
}

function first(peers: readonly RunningPeer[]): RunningPeer {
  const [peer] = peers
  if (peer !== undefined) return peer
  throw new ShoalError('UNREACHABLE', { peer: '' }, 'no peer of the local mesh runs')
}

function faultMs(random: Random): number {
  return FAULT_MS_MIN + below(random, FAULT_MS_MAX - FAULT_MS_MIN)
}

export function pickFault(random: Random, names: readonly FaultName[]): FaultName {
  return pick(random, names) ?? 'kill'
}
