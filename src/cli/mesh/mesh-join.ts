import { join } from 'node:path'
import { withDeadline } from '../../base/time/deadline.ts'
import { hasCode, ShoalError } from '../../base/errors.ts'
import {
  attachControl,
  checkPlatform,
  LISTED_PEERS_MAX,
  MESH_DIRECTORY,
  MeshDirectory,
  type JoinedMesh,
  type PeerStatus,
} from '../../node/control.ts'
import { acceptInvitation, isLoopback } from '../../node/invitations.ts'
import {
  checkPeerOptions,
  isMember,
  startJoinedPeers,
  untilMember,
  type JoinedPeer,
  type JoinedPeerOptions,
} from '../peer/joined-peer.ts'
import { advisedPeers } from '../peer/machine-shares.ts'
import type { Settings } from '../settings.ts'
import { interruptible } from '../terminal/interrupt.ts'
import { StatusLine } from '../terminal/status-line.ts'
import { colors, note, print, printJson } from '../terminal/terminal.ts'
import { memberTable } from './mesh-status.ts'
import { changeFolder } from './up/up-report.ts'

export interface JoinOptions extends JoinedPeerOptions {
  client?: boolean
  dir?: string
}

/** Timeout for reaching the mesh. An existing member then starts anyway. */
const STATUS_TIMEOUT_MS = 10_000
/** Maximum number of member addresses saved as seeds. One reachable seed is enough. */
const ADDRESSES_MAX = 16

/**
 * `shoal join`. Every step is idempotent, so the same command also resumes after a failure and restarts the peers after
 * a reboot.
 */
export async function joinMesh(
  words: readonly string[],
  options: JoinOptions,
  settings: Settings,
): Promise<void> {
  // A code that was line-wrapped arrives as several words.
  const code = words.length === 0 ? undefined : words.join('')
  const directory =
    options.dir === undefined ? MeshDirectory.home() : new MeshDirectory(join(options.dir, MESH_DIRECTORY))
  // Before the code is used up.
  if (code !== undefined && options.client !== true) checkPlatform()
  await checkPeerOptions(directory, options)
  await interruptible(async signal => {
    using line = new StatusLine()
    line.show('contacting the mesh …')
    const before =
      code === undefined ? await joinedBefore(directory) : await acceptInvitation(directory, code, { signal })
    const staysClient =
      code === undefined &&
      options.peers === undefined &&
      before.client === true &&
      (await directory.names()).length === 0
    const client = options.client ?? staysClient
    if (!client) checkPlatform()
    await directory.writeJoined({ ...before, client })
    const mayBeAlone = !client && (await isMember(directory))
    let status = await fetchStatus(directory, before, signal).catch((error: unknown) => {
      // After a power cut, some machine has to be the first.
      if (mayBeAlone && hasCode(error, 'UNREACHABLE')) return undefined
      throw error
    })
    const addresses = status === undefined ? before.addresses : addressesOf(status, before)
    await directory.writeJoined({ ...before, client, addresses })

    line.show('starting …')
    const peers = client ? [] : await startJoinedPeers(directory, { options, addresses, status, signal })
    const waits = settings.wait && (status?.leader !== undefined || !mayBeAlone)
    for (const peer of peers) {
      line.show(`waiting for ${peer.name} to be a member …`)
      status = waits ? await untilMember(directory, peer, signal) : undefined
    }
    line[Symbol.dispose]()

    if (settings.json)
      printJson({ directory: directory.path, client, ...peers[0], ...(peers.length > 1 && { peers }) })
    else report(directory, peers, status)
    if (peers.length === 1 && !mayBeAlone && options.peers === undefined)
      adviseMorePeers(status?.workers ?? 0)
    if (MeshDirectory.find()?.path !== directory.path)
      note(`Commands in this folder do not use that mesh: run them in ${join(directory.path, '..')}.`)
  })
}

async function joinedBefore(directory: MeshDirectory): Promise<JoinedMesh> {
  const joined = await directory.joined()
  if (joined?.accepted !== undefined) return joined
  throw new ShoalError(
    'NOT_A_MESH',
    { directory: directory.path },
    'this machine has not joined a mesh: run `shoal invite` on a machine of the mesh, and the line that it prints here. ' +
      'A mesh that was started here starts again with `shoal up`',
  )
}

/** Fetches the status from any of the saved addresses. @throws UNREACHABLE, NOT_ADMITTED */
async function fetchStatus(
  directory: MeshDirectory,
  { addresses }: JoinedMesh,
  interrupt: AbortSignal,
): Promise<PeerStatus> {
  using signal = withDeadline('the search for the mesh', STATUS_TIMEOUT_MS, interrupt)
  try {
    const meshKey = await directory.meshKey()
    await using mesh = await attachControl({ peers: addresses, meshKey, name: 'shoal join', signal })
    return await mesh.status({ signal })
  } catch (cause) {
    const newCode = 'run `shoal invite` on a machine of the mesh, and the line that it prints here'
    if (hasCode(cause, 'NOT_ADMITTED')) {
      const reason = 'the mesh key was rotated without this machine'
      throw new ShoalError('NOT_ADMITTED', { reason }, `${reason}: ${newCode}`, { cause })
    }
    if (!hasCode(cause, 'UNREACHABLE') && !hasCode(cause, 'TIMEOUT')) throw cause
    throw new ShoalError(
      'UNREACHABLE',
      { peer: addresses[0] ?? '', addresses },
      `no peer of the mesh answers. Run \`shoal join\` again when one is up; if all have new addresses, ${newCode}`,
      { cause },
    )
  }
}

/**
 * The address that has worked comes first: behind a forwarded port the mesh does not know it. Then the first address of each
 * member, then the second ones.
 */
function addressesOf({ members }: PeerStatus, { addresses }: JoinedMesh): string[] {
  const worked = addresses.slice(0, 1)
  const isUseful = (address: string): boolean => !isLoopback(address) || worked.some(isLoopback)
  const ranked = members
    .filter(({ state, temporary }) => state !== 'left' && temporary !== true)
    .flatMap(member => member.addresses.filter(isUseful).map((address, rank) => ({ address, rank })))
    .toSorted((a, b) => a.rank - b.rank)
  return [...new Set([...worked, ...ranked.map(({ address }) => address)])].slice(0, ADDRESSES_MAX)
}

function adviseMorePeers(workers: number): void {
  const peers = advisedPeers(workers)
  if (peers === 1) return
  note(
    `\nOne peer cannot move data fast enough for ${workers} workers. To divide this machine, run \`shoal down\` and ` +
      `\`shoal join --peers ${peers}\`. That needs ${peers} consecutive ports.`,
  )
}

function report(
  directory: MeshDirectory,
  peers: readonly JoinedPeer[],
  status: PeerStatus | undefined,
): void {
  const names = peers.map(({ name }) => name)
  const who = names.join(', ')
  const isTemporary = peers.some(({ noticeMs }) => noticeMs !== undefined)
  const form = (one: string, several: string): string => (peers.length === 1 ? one : several)
  if (peers.length === 0) print(`This machine is a client of the mesh. Its key is in ${directory.path}.\n`)
  else if (status === undefined)
    print(
      `${who} ${form('runs', 'run')}. \`shoal status\` shows when ${form('it has', 'they have')} found a leader.`,
    )
  else if (peers.some(({ started }) => started))
    print(
      `${who} ${form('has', 'have')} joined the mesh${isTemporary ? form(' as a temporary peer', ' as temporary peers') : ''}.\n`,
    )
  else print(`${who} ${form('is', 'are')} in the mesh, and ran already.\n`)
  if (status !== undefined) {
    const isSmall = status.members.length <= LISTED_PEERS_MAX
    const members = status.members.filter(
      ({ name, role }) => isSmall || role === 'leader' || names.includes(name),
    )
    print(memberTable({ ...status, members }))
    if (!isSmall) print(colors.dim(`… and ${status.members.length - members.length} more`))
  }
  const { cyan } = colors
  print(
    `${changeFolder(directory)}\n${cyan('shoal status')}   see the mesh\n${cyan('shoal repl')}     compute on it`,
  )
  if (peers.length === 0) return
  const stays = `; ${form('its', 'their')} data stays in ${directory.dataDirectory(form(who, ''))}`
  print(`${cyan('shoal down')}     stop the ${form('peer', 'peers')}${isTemporary ? '' : stays}`)
  const again =
    directory.path === MeshDirectory.home().path
      ? `${cyan('shoal join')}     `
      : `${cyan('shoal join --dir .')}   `
  print(`${again}start ${form('it', 'them')} again, as after a reboot`)
}
