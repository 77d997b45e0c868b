import { existsSync } from 'node:fs'
import { lstat, mkdir, realpath, symlink } from 'node:fs/promises'
import { hostname } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { messageOf } from '../../base/caught-value.ts'
import { sleep } from '../../base/time/deadline.ts'
import { fromWire, hasCode, invalidOption, ShoalError } from '../../base/errors.ts'
import { adaptiveClock } from '../../base/time/overload.ts'
import {
  attachControl,
  refuseForeignFiles,
  takesNoWeight,
  thisMachine,
  type LocalPeer,
  type MeshDirectory,
  type PeerStatus,
} from '../../node/control.ts'
import { isLoopback, readMeshKeyFile, replaceSecretFile } from '../../node/invitations.ts'
import { note } from '../terminal/terminal.ts'
import { counted } from '../../base/units.ts'
import { joiningNote } from './joining-note.ts'
import { PEER_PORT } from './listen-address.ts'
import { exitReason, runningPeers, startPeer, stopPeers, type StartOptions } from './local-peers.ts'
import { machineShares } from './machine-shares.ts'
import { checkPeerName, freeName, nameFromHost } from './peer-name.ts'
import { isTemporary, readStartRecord, writeStartRecord, type StartRecord } from './start-record.ts'

export interface JoinedPeerOptions extends Partial<
  Pick<
    StartOptions,
    | 'name'
    | 'announce'
    | 'host'
    | 'zone'
    | 'weight'
    | 'temporary'
    | 'notice'
    | 'workers'
    | 'memory'
    | 'resources'
    | 'http'
    | 'postgres'
    | 'postgresCert'
    | 'postgresKey'
  >
> {
  data?: string
  listen?: string
  /** How many peers share this machine. @default those that it has, or 1 */
  peers?: number
}

export interface JoinedPeer extends LocalPeer {
  /** False if it ran already. */
  started: boolean
}

interface JoinedPeerParts {
  options: JoinedPeerOptions
  /** Member addresses. The first is known to be reachable from here. */
  addresses: readonly string[]
  /** Undefined when no peer of the mesh has answered. */
  status: PeerStatus | undefined
  signal: AbortSignal
}

interface PeerPlan {
  name: string
  record: StartRecord
  /** Where it listens if its default port is taken. */
  spare: string | undefined
}

/** How long a running peer may take to become a member. */
const MEMBER_TIMEOUT_MS = 60_000
/** How long a peer that has stopped serving may take to log why. */
const EXIT_WAIT_MS = 5_000
const POLL_MS = 100

/** Validates the options before the single-use invitation is redeemed. @throws CONFIG_INVALID */
export async function checkPeerOptions(directory: MeshDirectory, options: JoinedPeerOptions): Promise<void> {
  const own = (await directory.joined()) === undefined ? [] : await directory.names()
  const { name, data, weight, peers = Math.max(1, own.length), ...given } = options
  const [first] = own
  const temporary = given.temporary ?? (first !== undefined && (await isTemporary(directory, first)))
  if (temporary && weight !== undefined) throw takesNoWeight()
  if (!temporary && given.notice !== undefined) note('--notice applies only with --temporary')
  if (name !== undefined) checkPeerName(name)
  if (peers > Math.max(1, own.length)) checkPeerName(`${first ?? name ?? 'peer'}-${peers}`)
  if (first !== undefined && name !== undefined && name !== first)
    throw invalidOption('--name', `the peer of this machine is called ${first} already`)
  if (peers < own.length)
    throw invalidOption(
      '--peers',
      `this machine has ${counted(own.length, 'peer')}. To remove one, run \`shoal drain NAME\`, then delete ${directory.dataDirectory('NAME')}`,
    )
  const last = await Promise.all(own.map(each => readStartRecord(directory, each)))
  machineShares(
    thisMachine(),
    given,
    Array.from({ length: peers }, (_, index) => last[index]),
  )
  if (peers === own.length) return await checkSameData(directory, own, data)
  checkUnused(data)
  if (data !== undefined && peers === 1) await refuseForeignFiles(data)
  if (first === undefined) return
  if ((await runningPeers(directory)).length > 0)
    throw invalidOption('--peers', 'running peers cannot give up cores and memory: run `shoal down` first')
  if (data === undefined && (await lstat(directory.dataDirectory(first))).isSymbolicLink())
    throw invalidOption('--data', `${first} was given a data directory, so the new peers need one too`)
}

function checkUnused(data: string | undefined): void {
  if (data !== undefined && existsSync(join(data, 'identity.key')))
    throw invalidOption('--data', `${data} is the data directory of another peer`)
}

async function checkSameData(
  directory: MeshDirectory,
  own: readonly string[],
  data: string | undefined,
): Promise<void> {
  const name = own.at(-1)
  if (data === undefined || name === undefined) return
  const real = (path: string): Promise<string> => realpath(path).catch(() => resolve(path))
  const present = await real(directory.dataDirectory(name))
  if (present !== (await real(data)) && present !== (await real(join(data, name))))
    throw invalidOption('--data', `${name} has its data in ${present} already`)
}

/** True if this machine's peer has joined its mesh before. */
export async function isMember(directory: MeshDirectory): Promise<boolean> {
  return (await directory.names()).some(name => existsSync(join(directory.dataDirectory(name), 'mesh.json')))
}

/**
 * Starts the peers of a machine that has joined, one at a time, unless they run. Options that are not given are those of
 * their last start. @throws the first failure, after the other peers have started
 */
export async function startJoinedPeers(
  directory: MeshDirectory,
  parts: JoinedPeerParts,
): Promise<JoinedPeer[]> {
  const { name: _name, data: _data, peers: _peers, weight, ...given } = parts.options
  const names = await makeDataDirectories(directory, parts)
  const last = await Promise.all(names.map(name => readStartRecord(directory, name)))
  const shares = machineShares(thisMachine(), given, last)
  const serving = new Set((await directory.peers()).map(({ name }) => name))
  const plans = names.map((name, index): PeerPlan => {
    const [usual, spare] = defaultListen(parts.addresses[0] ?? '', index)
    const record = { listen: usual, ...shares[index]! }
    return { name, record, spare: given.listen === undefined && record.listen === usual ? spare : undefined }
  })
  // All shares are stored first, so that an interrupted join continues with the same division.
  for (const { name, record } of plans)
    if (!serving.has(name)) await writeStartRecord(directory, name, record)
  const isNew = (name: string): boolean => !existsSync(join(directory.dataDirectory(name), 'mesh.json'))
  const storing = plans.filter(({ name, record }) => isNew(name) && record.temporary !== true)
  if (storing.length > 0) note(joiningNote(storing.map(({ name }) => name).join(', '), weight))
  const peers: JoinedPeer[] = []
  const failures: unknown[] = []
  for (const plan of plans) {
    try {
      peers.push(await startJoinedPeer(directory, plan, parts))
    } catch (error) {
      if (parts.signal.aborted) throw error
      failures.push(error)
    }
  }
  if (failures.length > 0) {
    const running = peers.map(({ name }) => name).join(', ')
    if (running !== '') note(`Running: ${running}. Run the command again to start the rest.`)
    throw failures[0]
  }
  for (const [index, { name, started }] of peers.entries()) {
    const differs = Object.keys(given).length > 0 && !isDeepStrictEqual(shares[index], last[index])
    if (!started && (differs || weight !== undefined))
      note(`${name} runs already, so the options change nothing: run \`shoal down\` first`)
  }
  return peers
}

async function startJoinedPeer(
  directory: MeshDirectory,
  { name, record, spare }: PeerPlan,
  parts: JoinedPeerParts,
): Promise<JoinedPeer> {
  const { addresses, signal } = parts
  const key = (await directory.meshKey()).toHex()
  const keyFile = join(directory.dataDirectory(name), 'mesh.key')
  // After a rotation that left this peer out. Only a key that the mesh has just accepted replaces the peer's own.
  const hasOldKey =
    parts.status !== undefined && existsSync(keyFile) && (await readMeshKeyFile(keyFile)).toHex() !== key
  const serving = (await directory.peers()).find(peer => peer.name === name)
  if (serving !== undefined && !hasOldKey) return { ...serving, started: false }
  // An interrupted join may have left a process that does not serve yet.
  const running = (await runningPeers(directory)).filter(peer => peer.name === name)
  await stopPeers(directory, running, { wait: true })
  if (hasOldKey) await replaceSecretFile(keyFile, key)

  const options = { ...record, name, weight: parts.options.weight, join: addresses, signal }
  const peer = await startPeer(directory, options).catch((error: unknown) => {
    if (spare === undefined || !hasCode(error, 'PORT_TAKEN')) throw error
    return startPeer(directory, { ...options, listen: spare })
  })
  return { ...peer, started: true }
}

/** On all interfaces, so that a laptop can move; on loopback for a mesh on this machine. The second is for a taken port. */
function defaultListen(reached: string, index: number): [string, string] {
  if (isLoopback(reached)) return ['127.0.0.1:0', '127.0.0.1:0']
  const host = reached.startsWith('/ip6/') ? '[::]' : '0.0.0.0'
  return [`${host}:${PEER_PORT + index}`, `${host}:0`]
}

/** Names the peers that this machine still lacks, and gives each a directory. @returns the names of all its peers */
async function makeDataDirectories(
  directory: MeshDirectory,
  { options, status }: JoinedPeerParts,
): Promise<string[]> {
  const { data, peers = 1 } = options
  const own = await directory.names()
  // A machine that was a temporary peer may come back with an empty disk.
  const members = status?.members.filter(({ state, temporary }) => temporary !== true || state !== 'left')
  const taken = members?.map(member => member.name) ?? []
  const base = own[0] ?? options.name ?? nameFromHost(hostname(), taken)
  if (own.length === 0 && taken.includes(base))
    throw invalidOption(
      '--name',
      `the mesh has a peer called ${base}: run the command again with another name`,
    )
  while (own.length < peers) {
    const name = freeName(base, [...taken, ...own])
    await makeDataDirectory(directory, name, data !== undefined && peers > 1 ? join(data, name) : data)
    own.push(name)
  }
  return own
}

/** `--data` becomes a symbolic link, so that all commands for local peers find the directory. */
async function makeDataDirectory(
  directory: MeshDirectory,
  name: string,
  data: string | undefined,
): Promise<void> {
  checkUnused(data)
  const path = directory.dataDirectory(name)
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    await mkdir(data ?? path, { recursive: true, mode: 0o700 })
    if (data !== undefined) await symlink(resolve(data), path)
  } catch (error) {
    const reason = messageOf(error)
    const text = `cannot create the data directory: ${reason}. Run the command again with another --data`
    throw new ShoalError('DATA_DIR_INVALID', { directory: data ?? path, reason }, text)
  }
}

/** Waits until the peer has the log, and is up in it. @throws TIMEOUT, or the error with which it exits */
export async function untilMember(
  directory: MeshDirectory,
  { name, addresses, noticeMs }: LocalPeer,
  signal: AbortSignal,
): Promise<PeerStatus> {
  const log = `see \`shoal logs ${name}\``
  const clock = adaptiveClock()
  const untilMs = clock.nowMs() + MEMBER_TIMEOUT_MS
  try {
    await using mesh = await attachControl({
      peers: addresses,
      meshKey: await directory.meshKey(),
      name: 'shoal join',
      timeoutMs: MEMBER_TIMEOUT_MS,
      signal,
    })
    while (clock.nowMs() < untilMs) {
      const status = await mesh.status({ signal })
      const { state, temporary = false } = status.members.find(({ peerId }) => peerId === status.peerId) ?? {}
      // The client has moved on to another peer.
      if (status.name !== name) break
      // After a change of kind, the record is that of the last start until the mesh has decided.
      const hasItsKind = temporary === (noticeMs !== undefined)
      if (state === 'up' && hasItsKind && status.leader !== undefined) return status
      await sleep(POLL_MS, { signal })
    }
  } catch (error) {
    if (!hasCode(error, 'UNREACHABLE') && !hasCode(error, 'CONNECTION_LOST')) throw error
  }
  if (clock.nowMs() < untilMs) throw await exitError(directory, name, signal)
  throw new ShoalError(
    'TIMEOUT',
    { what: `the admission of ${name}`, timeoutMs: MEMBER_TIMEOUT_MS },
    `${name} runs and keeps trying, but is not a member yet: the mesh has no leader, or this machine cannot reach it; ${log}`,
  )
}

/** A peer lets go of its clients first, and writes its error last. */
async function exitError(directory: MeshDirectory, name: string, signal: AbortSignal): Promise<ShoalError> {
  for (let waitedMs = 0; waitedMs < EXIT_WAIT_MS; waitedMs += POLL_MS) {
    const reason = await exitReason(directory, name)
    if (reason !== undefined)
      return fromWire({ ...reason, message: `peer ${name} has exited: ${reason.message}` })
    await sleep(POLL_MS, { signal })
  }
  return new ShoalError('UNREACHABLE', { peer: name }, `peer ${name} has exited; see \`shoal logs ${name}\``)
}
