import { asPeerId, hasCode, invalidOption, ShoalError, type AbortOptions } from '../../base/index.ts'
import { readMeshRecord } from '../disk/data-directory.ts'
import { KeyStore } from '../disk/key-store.ts'
import { MeshDirectory } from '../disk/mesh-directory.ts'
import { lockHolder, ProcessLock } from '../disk/process-lock.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { keyRound, keyStep } from '../messages/key-messages.ts'
import { peerStatus, type PeerStatus } from '../messages/log-messages.ts'
import { newMeshKey, replaceMeshKeyFile, type KeyStep } from '../../net/client.ts'
import { loadIdentity } from '../../net/security/identity.ts'
import { textOf } from '../../net/security/secret-file.ts'
import { openAccess } from './client-access.ts'
import { findMesh, type MeshLocation } from './find-mesh.ts'

export interface RotateOptions extends MeshLocation, AbortOptions {
  /** Names or ids of members that do not get the new key. */
  without?: readonly string[]
  /** Called when all peers have completed a step. */
  onStep?: (step: KeyStep['step']) => void | Promise<void>
}

export interface Rotation {
  /** The caller's file, which has the new key now. */
  keyFile: string
  /** Names of the peers that have the new key. */
  peers: string[]
  /** Names of the members that lack it. */
  without: string[]
}

type Member = PeerStatus['members'][number]

/** A peer that receives the new key: by message, or in its data directory if it is local and stopped. */
interface Holder {
  peerId: string
  name: string
  /** The rotation goes on without it if it does not answer. */
  isTemporary?: boolean
  round(): Promise<number>
  take(step: KeyStep, spared: string[]): Promise<unknown>
}

const RUN_AGAIN =
  'The mesh works and your key file opens it, but so may the old key: run `shoal key rotate` again'

/**
 * Replaces the key of a running mesh and in the caller's key file, for `shoal key rotate`. All peers first accept the
 * new key, then dial with it, and finally retire the old one. After an interruption at any point, they therefore still
 * accept each other and the key in that file.
 * @throws ROTATION_FAILED, LOCAL_FILE when the key file cannot be replaced, CONFIG_INVALID for an unknown member
 */
export async function rotateKey(options: RotateOptions = {}): Promise<Rotation> {
  const { signal = new AbortController().signal, without = [] } = options
  const found = await findMesh(options)
  const { keyFile, meshKey: oldKey } = found
  await using stack = new AsyncDisposableStack()
  const { access, close } = await openAccess({ ...found, name: 'shoal key', signal })
  stack.defer(close)
  const askStatus = async (): Promise<PeerStatus> =>
    (await access.callAttached(peerStatus, {}, { signal })).head

  const status = await askStatus()
  const excluded = excludedIds(status, without)
  const stopped = await stoppedHolders(MeshDirectory.find(options.from), status.meshId, stack)
  const running = membersBeside(status, stopped)
    .filter(({ temporary, liveness }) => temporary !== true || liveness === 'alive' || liveness === 'suspect')
    .map(member => runningHolder(access, member, signal))
  const holders = new Set([...running, ...stopped].filter(({ peerId }) => !excluded.has(peerId)))
  const rounds = await askAll(holders, holder => holder.round(), signal, adviseOnAbsent)
  // Detect an unwritable key file before any peer has changed.
  await replaceMeshKeyFile(keyFile, [oldKey], oldKey)

  const newKey = newMeshKey()
  const rotation = { round: Math.max(...rounds) + 1, key: newKey.toHex() }
  const everywhere = async (step: KeyStep['step']): Promise<void> => {
    const spared = [access.requester().client, ...Array.from(holders, ({ peerId }) => peerId)]
    await askAll(
      holders,
      holder => holder.take({ step, ...rotation }, spared),
      signal,
      () => RUN_AGAIN,
    )
    await options.onStep?.(step)
  }
  await everywhere('offer')
  await everywhere('use')
  if (!(await replaceMeshKeyFile(keyFile, [oldKey], newKey)))
    throw failed(`${keyFile} has changed meanwhile`, [], RUN_AGAIN)
  const lacking = async (): Promise<Member[]> =>
    membersBeside(await askStatus(), [...holders]).filter(({ temporary }) => temporary !== true)
  const joined = namesOf((await lacking()).filter(({ peerId }) => !excluded.has(peerId)))
  if (joined.length > 0) throw failed(`${joined.join(', ')} joined meanwhile`, joined, RUN_AGAIN)
  await everywhere('retire')
  return { keyFile, peers: namesOf([...holders]), without: namesOf(await lacking()) }
}

/** The ids of the members to exclude. @throws if the mesh could not continue without them */
function excludedIds(status: PeerStatus, without: readonly string[]): Set<string> {
  const ids = new Set(without.flatMap(given => idsOf(status, given)))
  if (status.leader === undefined) {
    throw failed(
      `${status.name} knows no leader, so it may not know all members`,
      [],
      'Nothing has changed: see `shoal leader --why`',
    )
  }
  if (ids.has(status.peerId)) {
    throw failed(
      `the new key would pass through ${status.name}`,
      [status.name],
      'Nothing has changed: name another peer with --peer',
    )
  }
  const staying = status.members.filter(
    ({ peerId, liveness }) => liveness === 'alive' && status.voters.includes(peerId) && !ids.has(peerId),
  )
  if (ids.size > 0 && staying.length * 2 <= status.voters.length) {
    throw failed(
      `without ${without.join(', ')} the mesh has no majority of its voters`,
      [...without],
      'Nothing has changed: `shoal drain` them first',
    )
  }
  return ids
}

function idsOf({ members }: PeerStatus, given: string): string[] {
  const named = members.filter(({ name, peerId }) => given === name || given === peerId)
  if (named.length > 0) return named.map(({ peerId }) => peerId)
  throw invalidOption('--without', `no member is called ${given}; there are ${namesOf(members).join(', ')}`)
}

function membersBeside({ members }: PeerStatus, holders: readonly Holder[]): Member[] {
  const ids = new Set(holders.map(({ peerId }) => peerId))
  return members.filter(({ peerId, state }) => state !== 'left' && !ids.has(peerId))
}

function runningHolder(access: MeshAccess, { peerId, name, temporary }: Member, signal: AbortSignal): Holder {
  const peer = asPeerId(peerId)
  return {
    peerId,
    name,
    isTemporary: temporary === true,
    round: async () => (await access.callPeer(peer, keyRound, {}, { signal })).head.round,
    take: (step, spared) => access.callPeer(peer, keyStep, { ...step, spared }, { signal }),
  }
}

/** The stopped peers of this mesh in `.shoal`. Their directories stay locked until `stack` is disposed of. */
async function stoppedHolders(
  local: MeshDirectory | undefined,
  meshId: string,
  stack: AsyncDisposableStack,
): Promise<Holder[]> {
  if (local === undefined) return []
  const holders: Holder[] = []
  for (const name of await local.names()) {
    const directory = local.dataDirectory(name)
    const record = await readMeshRecord(directory).catch(() => undefined)
    if (record?.meshId !== meshId || (await lockHolder(directory)) !== undefined) continue
    stack.use(await ProcessLock.acquire(directory))
    const keys = await KeyStore.open(directory)
    const { id } = await loadIdentity(directory)
    holders.push({
      peerId: id,
      name,
      round: () => Promise.resolve(keys.round),
      take: step => keys.take(step),
    })
  }
  return holders
}

/** Waits for all holders, so that the error names each one that failed. It removes temporary ones that fail. */
async function askAll<T>(
  holders: Set<Holder>,
  ask: (holder: Holder) => Promise<T>,
  signal: AbortSignal,
  advise: (names: string[]) => string,
): Promise<T[]> {
  const answers: T[] = []
  const failures: { name: string; error: unknown }[] = []
  await Promise.all(
    Array.from(holders, holder =>
      ask(holder).then(
        answer => answers.push(answer),
        (error: unknown) => {
          if (holder.isTemporary === true) holders.delete(holder)
          else failures.push({ name: holder.name, error })
        },
      ),
    ),
  )
  signal.throwIfAborted()
  if (failures.length === 0) return answers
  const names = namesOf(failures)
  throw failed(
    failures.map(({ name, error }) => describeFailure(name, error)).join('; '),
    names,
    advise(names),
  )
}

function describeFailure(name: string, error: unknown): string {
  const isAway =
    hasCode(error, 'UNREACHABLE') || hasCode(error, 'TIMEOUT') || hasCode(error, 'CONNECTION_LOST')
  return isAway ? `${name} does not answer` : `${name}: ${textOf(error)}`
}

function adviseOnAbsent(names: string[]): string {
  const options = names.map(name => `--without ${name}`).join(' ')
  return `Nothing has changed. Try again when all peers are there, or add ${options} and copy the new key by hand`
}

function namesOf(peers: readonly { name: string }[]): string[] {
  return peers.map(({ name }) => name).sort(new Intl.Collator('en', { numeric: true }).compare)
}

function failed(reason: string, peers: string[], advice: string): ShoalError {
  return new ShoalError('ROTATION_FAILED', { reason, peers }, `cannot replace the key: ${reason}. ${advice}`)
}
