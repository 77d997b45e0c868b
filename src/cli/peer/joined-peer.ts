import { existsSync } from 'node:fs'
import { mkdir, realpath, symlink } from 'node:fs/promises'
import { hostname } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { sleep } from '../../base/deadline.ts'
import { hasCode, ShoalError } from '../../base/errors.ts'
import {
  attachControl,
  defaultWorkers,
  thisMachine,
  type LocalPeer,
  type MeshDirectory,
  type PeerStatus,
} from '../../node/control.ts'
import { isLoopback, readMeshKeyFile, replaceSecretFile } from '../../node/invitations.ts'
import { note } from '../terminal/terminal.ts'
import { listenAddress, PEER_PORT } from './listen-address.ts'
import { runningPeers, startPeer, stopPeers, type StartOptions } from './local-peers.ts'
import { checkPeerName, nameFromHost } from './peer-name.ts'
import { readStartRecord } from './start-record.ts'

export interface JoinedPeerOptions extends Partial<
  Pick<StartOptions, 'name' | 'announce' | 'host' | 'zone' | 'workers' | 'memory' | 'resources' | 'http'>
> {
  data?: string
  listen?: string
}

interface JoinedPeerParts {
  options: JoinedPeerOptions
  /** Member addresses. The first is known to be reachable from here. */
  addresses: readonly string[]
  /** Undefined when no peer of the mesh has answered. */
  status: PeerStatus | undefined
  signal: AbortSignal
}

/** How long a running peer may take to become a member. */
const MEMBER_TIMEOUT_MS = 60_000
const POLL_MS = 100

/** Validates the options before the single-use invitation is redeemed. @throws CONFIG_INVALID */
export async function checkPeerOptions(
  directory: MeshDirectory,
  { name, data, listen }: JoinedPeerOptions,
): Promise<void> {
  if (name !== undefined) checkPeerName(name)
  if (listen !== undefined) listenAddress(listen)
  const [own] = (await directory.joined()) === undefined ? [] : await directory.names()
  if (own !== undefined && name !== undefined && name !== own)
    throw invalid('--name', `the peer of this machine is called ${own} already`)
  if (data === undefined) return
  const real = (path: string): Promise<string> => realpath(path).catch(() => resolve(path))
  if (own !== undefined) {
    const present = await real(directory.dataDirectory(own))
    if (present !== (await real(data))) throw invalid('--data', `${own} has its data in ${present} already`)
  } else if (existsSync(join(data, 'identity.key')))
    throw invalid('--data', `${data} is the data directory of another peer`)
}

/** True if this machine's peer has joined its mesh before. */
export async function isMember(directory: MeshDirectory): Promise<boolean> {
  return (await directory.names()).some(name => existsSync(join(directory.dataDirectory(name), 'mesh.json')))
}

/** Starts the peer of a machine that has joined, unless it runs. Options that are not given are those of its last start. */
export async function startJoinedPeer(
  directory: MeshDirectory,
  parts: JoinedPeerParts,
): Promise<LocalPeer & { started: boolean }> {
  const { addresses, signal } = parts
  const { name: _name, data: _data, listen, ...given } = parts.options
  const name = (await directory.names())[0] ?? (await makeDataDirectory(directory, parts))
  const key = Buffer.from(await directory.meshKey()).toString('hex')
  const keyFile = join(directory.dataDirectory(name), 'mesh.key')
  // After a rotation that left this peer out. Only a key that the mesh has just accepted replaces the peer's own.
  const hasOldKey =
    parts.status !== undefined &&
    existsSync(keyFile) &&
    Buffer.from(await readMeshKeyFile(keyFile)).toString('hex') !== key
  const serving = (await directory.peers()).find(peer => peer.name === name)
  if (serving !== undefined && !hasOldKey) {
    if (listen !== undefined || Object.keys(given).length > 0)
      note(`${name} runs already, so the options change nothing: run \`shoal down\` first`)
    return { ...serving, started: false }
  }
  // An interrupted join may have left a process that does not serve yet.
  const running = (await runningPeers(directory)).filter(peer => peer.name === name)
  await stopPeers(directory, running, { wait: true })
  if (hasOldKey) await replaceSecretFile(keyFile, key)

  const last = await readStartRecord(directory, name)
  const workers = defaultWorkers(thisMachine(), { memoryBytes: given.memory })
  const start = (at: string): Promise<LocalPeer> =>
    startPeer(directory, { workers, ...last, ...given, listen: at, name, join: addresses, signal })
  if (listen !== undefined) return { ...(await start(listenAddress(listen))), started: true }
  const [usual, spare] = defaultListen(addresses[0] ?? '')
  const at = last?.listen ?? usual
  const peer = await start(at).catch((error: unknown) => {
    if (at !== usual || !hasCode(error, 'PORT_TAKEN')) throw error
    return start(spare)
  })
  return { ...peer, started: true }
}

/** On all interfaces, so that a laptop can move; on loopback for a mesh on this machine. The second is for a taken port. */
function defaultListen(reached: string): [string, string] {
  if (isLoopback(reached)) return ['127.0.0.1:0', '127.0.0.1:0']
  const host = reached.startsWith('/ip6/') ? '[::]' : '0.0.0.0'
  return [`${host}:${PEER_PORT}`, `${host}:0`]
}

/** `--data` becomes a symbolic link, so that all commands for local peers find the directory. @returns the peer's name */
async function makeDataDirectory(
  directory: MeshDirectory,
  { options, status }: JoinedPeerParts,
): Promise<string> {
  const names = status?.members.map(member => member.name) ?? []
  const { name = nameFromHost(hostname(), names), data } = options
  if (names.includes(name))
    throw invalid('--name', `the mesh has a peer called ${name}: run the command again with another name`)
  const path = directory.dataDirectory(name)
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    await mkdir(data ?? path, { recursive: true, mode: 0o700 })
    if (data !== undefined) await symlink(resolve(data), path)
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error)
    const text = `cannot create the data directory: ${reason}. Run the command again with another --data`
    throw new ShoalError('DATA_DIR_INVALID', { directory: data ?? path, reason }, text)
  }
  return name
}

/** Waits until the peer has the log, and is up in it. @throws TIMEOUT, UNREACHABLE when it exits */
export async function untilMember(
  directory: MeshDirectory,
  { name, addresses }: LocalPeer,
  signal: AbortSignal,
): Promise<PeerStatus> {
  const log = `see \`shoal logs ${name}\``
  const untilMs = performance.now() + MEMBER_TIMEOUT_MS
  try {
    await using mesh = await attachControl({
      peers: addresses,
      meshKey: await directory.meshKey(),
      name: 'shoal join',
      timeoutMs: MEMBER_TIMEOUT_MS,
      signal,
    })
    while (performance.now() < untilMs) {
      const status = await mesh.status({ signal })
      const { state } = status.members.find(({ peerId }) => peerId === status.peerId) ?? {}
      // The client has moved on to another peer.
      if (status.name !== name) break
      if (state === 'up' && status.leader !== undefined) return status
      await sleep(POLL_MS, { signal })
    }
  } catch (error) {
    if (!hasCode(error, 'UNREACHABLE') && !hasCode(error, 'CONNECTION_LOST')) throw error
  }
  if (performance.now() < untilMs)
    throw new ShoalError('UNREACHABLE', { peer: name }, `peer ${name} has exited; ${log}`)
  throw new ShoalError(
    'TIMEOUT',
    { what: `the admission of ${name}`, timeoutMs: MEMBER_TIMEOUT_MS },
    `${name} runs and keeps trying, but is not a member yet: the mesh has no leader, or this machine cannot reach it; ${log}`,
  )
}

function invalid(option: string, reason: string): ShoalError {
  return new ShoalError('CONFIG_INVALID', { option, reason }, `${option}: ${reason}`)
}
