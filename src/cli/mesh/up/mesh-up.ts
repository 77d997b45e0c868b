import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { sleep } from '../../../base/time/deadline.ts'
import { ShoalError } from '../../../base/errors.ts'
import {
  attachControl,
  checkPlatform,
  defaultWorkers,
  isRunning,
  MESH_DIRECTORY,
  MeshDirectory,
  newMeshKey,
  thisMachine,
  writeMeshKey,
  type LocalPeer,
  type PeerStatus,
} from '../../../node/control.ts'
import { interruptible } from '../../terminal/interrupt.ts'
import { exitReason, oversubscription, runningPeers, startPeer, stopPeers } from '../../peer/local-peers.ts'
import { listenAddress } from '../../peer/listen-address.ts'
import { readStartRecord, type StartRecord } from '../../peer/start-record.ts'
import { optionsOfPeer, optionsOfTemporary, optionWarnings, type UpOptions } from './up-options.ts'
import { wantedPeers } from './up-peers.ts'
import { report, type FailedPeer } from './up-report.ts'
import type { Settings } from '../../settings.ts'
import { StatusLine } from '../../terminal/status-line.ts'
import { note } from '../../terminal/terminal.ts'
import { counted } from '../../../base/units.ts'

/** Time allowed without a further member, for an election and for adding the voters one at a time. */
const READY_TIMEOUT_MS = 60_000
/** How long to wait for the web UI's URL before omitting it. */
const PAGE_WAIT_MS = 1_000
/** Peers that start at a time. More would only take processor time from those that already serve. */
const STARTS_MAX = availableParallelism() + 1
/** So few start together: the leader would not wait for them, and might find the last ones dead. */
const UNPACED_MAX = 8
const POLL_MS = 50
/** Interval for checking that all peers still run. */
const WATCH_MS = 300

/**
 * Starts the stopped peers of the local mesh and waits until it is ready. Peers that fail to start are reported, and
 * the others keep running. An interrupt stops the peers that this call started.
 */
export async function up(options: UpOptions, settings: Settings): Promise<void> {
  checkPlatform()
  const startedMs = performance.now()
  const directory = MeshDirectory.inOrNearest(options.dir) ?? new MeshDirectory(MESH_DIRECTORY)
  const present = await directory.names()
  const running = await runningPeers(directory)
  const { permanent, temporary, surplus } = await wantedPeers(directory, options)
  const names = [...permanent, ...temporary]
  if (options.listen !== undefined) listenAddress(options.listen)
  if (names.some(name => !present.includes(name))) await refuseJoined(directory)
  const isMember = (name: string): boolean => existsSync(join(directory.dataDirectory(name), 'mesh.json'))
  const voters = await directory.likelyVoters(permanent.filter(isMember))
  const rank = (name: string): number =>
    temporary.includes(name) ? -1 : Number(isMember(name)) + Number(voters.includes(name))
  const missing = names
    .filter(name => !running.some(peer => peer.name === name))
    // Peers that belong to the mesh start first. Another one could only found a new mesh.
    // Voters lead the way, so that the others find a leader and need not retry.
    .sort((a, b) => rank(b) - rank(a))
  const known = await Promise.all(
    names.map(async name => ({
      name,
      isRunning: !missing.includes(name),
      isTemporary: temporary.includes(name),
      lastStart: await readStartRecord(directory, name),
    })),
  )
  await directory.prepare()
  await makeKey(directory, present)
  const machine = thisMachine()
  const workersOf = (name: string): number =>
    options.workers ??
    defaultWorkers(machine, {
      peers: names.length,
      index: names.indexOf(name),
      memoryBytes: options.memory,
    })
  // Other machines must reach a new temporary peer wherever they reach the permanent ones.
  const listen = options.listen ?? known[0]?.lastStart?.listen
  const optionsOf = (name: string): Partial<StartRecord> =>
    temporary.includes(name)
      ? optionsOfTemporary({ ...options, ...(listen !== undefined && !present.includes(name) && { listen }) })
      : optionsOfPeer(options, names.indexOf(name))
  await interruptible(async signal => {
    using line = new StatusLine()
    try {
      const failures = await start(directory, options, {
        names,
        missing,
        isMember,
        optionsOf,
        workersOf,
        line,
        signal,
      })
      const hasStarted = (name: string): boolean => !failures.some(peer => peer.name === name)
      const healthy = names.filter(hasStarted)
      const status = settings.wait ? await waitUntilReady(directory, healthy, line, signal) : undefined
      line[Symbol.dispose]()
      const tookMs = performance.now() - startedMs
      const isPageDue = settings.wait && !settings.json && missing.length > 0 && options.http !== false
      const page = await webUiUrl(directory, isPageDue ? PAGE_WAIT_MS : 0, signal)
      report({
        directory,
        page,
        names: healthy,
        temporary,
        missing: missing.filter(hasStarted),
        failures,
        mayInvite: options.listen !== undefined,
        status,
        tookMs,
        settings,
      })
      for (const warning of optionWarnings(options, known)) note(warning)
      if (options.peers !== undefined && options.peers < permanent.length)
        note(
          `this mesh has ${permanent.length} peers, not ${options.peers}, and all of them run: \`shoal drain NAME\` takes one out`,
        )
      const extra = surplus.filter(name => running.some(peer => peer.name === name))
      if (extra.length > 0)
        note(`--temporary stops no peer: \`shoal stop NAME\` does that for ${extra.join(', ')}`)
    } catch (error) {
      if (!signal.aborted) throw error
      line.show('stopping what was started …')
      const started = (await runningPeers(directory)).filter(({ name }) => missing.includes(name))
      await stopPeers(directory, started, { wait: true })
      throw error
    }
    if (options.foreground === true) await superviseInForeground(directory, signal)
  })
}

/** New local peers would be part of the joined mesh, or found a second one with its key. */
async function refuseJoined(directory: MeshDirectory): Promise<void> {
  if ((await directory.joined()) === undefined) return
  const reason = `this machine has joined a mesh (${directory.path})`
  const text = `${reason}. \`shoal join\` starts its peer; \`shoal up --dir DIR\` starts a separate mesh in another directory`
  throw new ShoalError('CONFIG_INVALID', { option: '--dir', reason }, text)
}

async function makeKey(directory: MeshDirectory, present: readonly string[]): Promise<void> {
  if (existsSync(directory.keyFile)) return
  if (present.length > 0) await directory.meshKey()
  await writeMeshKey(directory.path, newMeshKey())
}

interface StartParts {
  names: readonly string[]
  missing: readonly string[]
  /** True when the peer has data of the mesh. */
  isMember: (name: string) => boolean
  optionsOf: (name: string) => Partial<StartRecord>
  workersOf: (name: string) => number
  line: StatusLine
  signal: AbortSignal
}

/**
 * Starts peers one after the other until one serves, as it may have to found the mesh, and then a few at a time.
 * @returns those that could not be started. @throws the first one's error when no peer serves
 */
async function start(directory: MeshDirectory, options: UpOptions, parts: StartParts): Promise<FailedPeer[]> {
  const { names, missing, isMember, optionsOf, workersOf, line, signal } = parts
  const { allowChaos = false } = options
  let serving = names.length - missing.length
  const show = (): void => line.show(`starting peers: ${serving} of ${names.length} …`)
  show()
  const failures: FailedPeer[] = []
  const one = async (name: string, join: readonly string[]): Promise<void> => {
    try {
      await startPeer(directory, {
        ...optionsOf(name),
        allowChaos,
        name,
        workers: workersOf(name),
        join,
        peers: names.length,
        signal,
      })
      serving++
      show()
    } catch (error) {
      if (signal.aborted || !(error instanceof ShoalError)) throw error
      failures.push({ name, error })
    }
  }
  const others = new Set(missing)
  for (const name of missing) {
    // A peer without data would found a second mesh beside the one that cannot be started.
    if (serving > 0 || (failures.length > 0 && !isMember(name))) break
    others.delete(name)
    await one(name, await directory.addresses())
  }
  if (serving === 0 && failures[0] !== undefined) throw failures[0].error
  const join = await directory.addresses()
  const waiting = others.values()
  const started = await Promise.allSettled(
    Array.from({ length: others.size <= UNPACED_MAX ? others.size : STARTS_MAX }, async () => {
      for (const name of waiting) {
        signal.throwIfAborted()
        await one(name, join)
      }
    }),
  )
  for (const result of started) if (result.status === 'rejected') throw result.reason
  return failures
}

/** The web UI's URL on any peer. It polls, because an HTTP server starts shortly after its peer. */
async function webUiUrl(
  directory: MeshDirectory,
  waitMs: number,
  signal: AbortSignal,
): Promise<string | undefined> {
  for (const untilMs = performance.now() + waitMs; ; await sleep(POLL_MS, { signal })) {
    const page = (await directory.peers()).find(peer => peer.http !== undefined)?.http
    if (page !== undefined || performance.now() >= untilMs) return page
  }
}

/** Waits until there is a leader, all peers are up, and the voter set has its target size. */
async function waitUntilReady(
  directory: MeshDirectory,
  names: readonly string[],
  line: StatusLine,
  signal: AbortSignal,
): Promise<PeerStatus> {
  const slowdown = oversubscription(names.length)
  const timeoutMs = Math.min(slowdown, 2) * READY_TIMEOUT_MS
  await using mesh = await attachControl({
    peers: await directory.addresses(),
    meshKey: await directory.meshKey(),
    name: 'shoal up',
    // A peer that has just started is still loading its HTTP server, which is slow on a busy machine.
    timeoutMs,
    signal,
  })
  let untilMs = 0
  let fewestAway = Infinity
  for (;;) {
    const status = await mesh.status({ signal })
    const away = missingMembers(status, names, await directory.peers())
    const lacking = unmetCondition(status, away)
    if (lacking === undefined) return status
    if (away.length < fewestAway) {
      fewestAway = away.length
      untilMs = performance.now() + timeoutMs
    }
    line.show(`waiting for ${lacking} …`)
    if (performance.now() > untilMs) {
      throw new ShoalError(
        'TIMEOUT',
        { what: lacking, timeoutMs },
        `the mesh is not ready after ${timeoutMs / 1000} s: still waiting for ${lacking}; see the logs in ${join(directory.path, 'log')}`,
      )
    }
    await assertRunning(directory, names)
    await sleep(slowdown * POLL_MS, { signal })
  }
}

function missingMembers(
  { members }: PeerStatus,
  names: readonly string[],
  serving: readonly LocalPeer[],
): string[] {
  // A peer that came back has a new address. Until the log has it, others may not reach the peer.
  const addresses = new Set(serving.flatMap(peer => peer.addresses))
  const up = members.filter(
    member =>
      member.state === 'up' &&
      member.liveness === 'alive' &&
      member.addresses.some(address => addresses.has(address)),
  )
  return names.filter(name => !up.some(member => member.name === name))
}

function unmetCondition(
  { leader, voters, votersTarget }: PeerStatus,
  away: readonly string[],
): string | undefined {
  if (leader === undefined) return 'a leader to be elected'
  if (away.length > 0) return `${away.join(', ')} to be a member`
  if (voters.length < votersTarget) return `voters (${voters.length} of ${votersTarget})`
  return undefined
}

/** @throws UNREACHABLE when one of these peers has ended */
async function assertRunning(directory: MeshDirectory, names: readonly string[]): Promise<void> {
  const running = await runningPeers(directory)
  const gone = names.find(name => !running.some(peer => peer.name === name))
  if (gone === undefined) return
  const reason = await exitReason(directory, gone)
  throw new ShoalError(
    'UNREACHABLE',
    { peer: gone },
    `peer ${gone} has exited${reason === undefined ? '' : `: ${reason.message}`}; see its log, ${directory.logFile(gone)}`,
  )
}

/**
 * Waits for Ctrl-C and then stops the mesh. Meanwhile it reports peers that exit, including those started by other
 * commands.
 */
async function superviseInForeground(directory: MeshDirectory, signal: AbortSignal): Promise<void> {
  note('\nCtrl-C stops them.')
  let watched = await runningPeers(directory)
  while (!signal.aborted && watched.length > 0) {
    // Ctrl-C is the normal end, not a failure.
    await sleep(WATCH_MS, { signal }).catch(() => {})
    for (const { name } of watched.filter(peer => !isRunning(peer))) {
      note(`peer ${name} has exited; \`shoal up\` in this folder starts it again`)
    }
    watched = await runningPeers(directory)
  }
  if (watched.length === 0) {
    note('no peer is left')
    return
  }
  note(`stopping ${counted(watched.length, 'peer')} …`)
  await stopPeers(directory, watched, { wait: true })
}
