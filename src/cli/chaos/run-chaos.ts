import { createInterface } from 'node:readline/promises'
import { availableParallelism } from 'node:os'
import { seededRandom, ShoalError, sleep } from '../../base/index.ts'
import {
  checkLinearizable,
  describeCheck,
  describeOperation,
  HistoryRecorder,
  lostFiles,
  NamespaceLoad,
  namespaceModel,
  wrongReads,
} from '../../chaos/index.ts'
import { attach, MeshDirectory, type Mesh, type PeerStatus } from '../../node/index.ts'
import type { FaultName } from './names.ts'
import { EXIT_FAILED } from '../terminal/error-report.ts'
import { interruptible, Interrupted } from '../terminal/interrupt.ts'
import { runningPeers, type RunningPeer } from '../peer/local-peers.ts'
import type { Settings } from '../settings.ts'
import { colors, note, print, printJson } from '../terminal/terminal.ts'
import { counted, humanMs } from '../../base/units.ts'
import { pickFault, injectFault, restartPeer, type FaultContext } from './faults.ts'
import { signalProcess } from '../../node/control.ts'
import { forTerminal } from '../terminal/own-colors.ts'

export interface ChaosOptions {
  actions: FaultName[]
  rounds: number
  clients: number
  seed?: number
  history?: string
  dir?: string
  yes?: boolean
}

/** Time allowed after a fault until all peers are up, a leader is elected and the voter set is complete. */
const HEAL_TIMEOUT_MS = 60_000
const POLL_MS = 100
const ATTACH_TIMEOUT_MS = 4_000
/** Pause between faults, in which clients write data for the next fault to hit. */
const WORK_MS = 1_000
const SHOWN_MAX = 5

/** Injects faults into the local peers, and no others. Exits with 1 if a guarantee was violated. */
export async function runChaos(options: ChaosOptions, settings: Settings): Promise<void> {
  const directory = MeshDirectory.inOrNearest(options.dir)
  const peers = directory === undefined ? [] : await runningPeers(directory)
  if (settings.peer !== undefined) throw notLocal()
  if (directory === undefined || peers.length === 0) {
    throw new ShoalError(
      'NOT_A_MESH',
      { directory: directory?.path ?? process.cwd() },
      'no local mesh runs here: `shoal up --peers 5 --allow-chaos` starts one',
    )
  }
  if (options.yes !== true) await confirm(directory, peers)
  const seed = options.seed ?? Math.floor(Math.random() * 2 ** 31)
  note(
    `seed ${seed}: ${counted(options.rounds, 'round')} of ${options.actions.join(', ')} on ${counted(peers.length, 'peer')}`,
  )
  const names = peers.map(({ name }) => name)
  const verdict = await interruptible(signal => runRounds({ directory, names, seed, options, signal }))
  if (settings.json) printJson(verdict)
  else report(verdict)
  if (!verdict.kept) process.exitCode = EXIT_FAILED
}

interface ChaosRun {
  directory: MeshDirectory
  names: readonly string[]
  seed: number
  options: ChaosOptions
  signal: AbortSignal
}

interface Verdict {
  kept: boolean
  seed: number
  rounds: number
  operations: number
  acknowledged: number
  /** Paths of files that were acknowledged and are gone. */
  lost: string[]
  wrongBytes: number
  linearizable: 'linearizable' | 'violated' | 'undecided'
  /** Longest time from the end of a fault until the mesh had recovered. */
  healMsMax: number
  /** Human-readable violations. `kept` is true if there are none. */
  problems: string[]
}

async function runRounds({ directory, names, seed, options, signal }: ChaosRun): Promise<Verdict> {
  const random = seededRandom(seed)
  using recorder = new HistoryRecorder(options.history === undefined ? {} : { file: options.history })
  const base = `/chaos/${new Date().toISOString().replaceAll(/\D/g, '').slice(0, 17)}`
  const attachClient = (client: number) => roundRobinAttach(directory, client)
  const shared = { recorder, random, attach: attachClient }
  const loads = [
    new NamespaceLoad({ ...shared, directory: `${base}/shared`, clients: options.clients }),
    // These clients never delete files, so each acknowledged file must exist in the end.
    new NamespaceLoad({
      ...shared,
      prefix: 'k',
      directory: `${base}/kept`,
      clients: Math.ceil(options.clients / 2),
      files: 2 ** 31,
      mix: ['create', 'create', 'read'],
      pauseMs: 100,
    }),
  ]
  const { workers, allowChaos } = await detectPeerOptions(directory, names, signal)
  const problems: string[] = []
  let rounds = 0
  let healMsMax = 0
  try {
    for (let round = 1; round <= options.rounds; round++) {
      await sleep(WORK_MS, { signal })
      const parts: FaultContext = {
        directory,
        random,
        recorder,
        path: `${base}/corrupted`,
        round,
        workers,
        allowChaos,
        attach: (peer, abort) => attachTo(directory, peer, abort),
        signal,
      }
      const done = await injectFault(pickFault(random, options.actions), parts)
      const startMs = performance.now()
      await waitUntilHealed(directory, names, signal)
      const healMs = performance.now() - startMs
      healMsMax = Math.max(healMsMax, healMs)
      rounds = round
      note(`${round}  ${done}; all agree again ${humanMs(healMs)} later`)
    }
  } catch (error) {
    if (error instanceof ShoalError && error.code === 'CONFIG_INVALID') throw error
    // Ctrl-C ends the run early, but the history so far is still checked.
    if (!(error instanceof Interrupted)) problems.push(`round ${rounds + 1}: ${String(error)}`)
  } finally {
    await restoreAllPeers(directory, names, { workers, allowChaos })
    note('waiting for the clients …')
    await Promise.all(loads.map(load => load.stop()))
  }
  await using mesh = await attachTo(directory, undefined, new AbortController().signal)
  for (const load of loads) {
    await load
      .audit(mesh.fs)
      .catch((error: unknown) => problems.push(`what is there could not be read: ${String(error)}`))
  }
  const history = recorder.operations()
  const lost = lostFiles(history)
  const wrong = wrongReads(history)
  const check = checkLinearizable(namespaceModel, history)
  if (check.verdict !== 'linearizable') problems.push(describeCheck(check))
  problems.push(...wrong.slice(0, SHOWN_MAX).map(read => `never written: ${describeOperation(read)}`))
  problems.push(...lost.slice(0, SHOWN_MAX).map(path => `acknowledged and lost: ${path}`))
  return {
    kept: problems.length === 0,
    seed,
    rounds,
    operations: history.length,
    acknowledged: loads.reduce((sum, load) => sum + load.acknowledged(), 0),
    lost,
    wrongBytes: wrong.length,
    linearizable: check.verdict,
    healMsMax: Math.round(healMsMax),
    problems,
  }
}

function report(verdict: Verdict): void {
  const { kept, seed, rounds, operations, acknowledged, lost, wrongBytes, linearizable, healMsMax } = verdict
  for (const problem of verdict.problems) print(problem)
  const word = kept ? colors.green('kept its guarantees') : colors.red('VIOLATED A GUARANTEE')
  print(
    `The mesh ${word}: ${counted(rounds, 'round')}, ${operations} operations, ${acknowledged} changes acknowledged; ` +
      `${lost.length} lost, ${wrongBytes} reads of wrong bytes, ${linearizable}; ` +
      `agreed again within ${humanMs(healMsMax)} (seed ${seed})`,
  )
}

function notLocal(): ShoalError {
  const reason = 'it injects faults into the processes of the local mesh only'
  return new ShoalError(
    'CONFIG_INVALID',
    { option: '--peer', reason },
    `shoal chaos takes no --peer: ${reason}`,
  )
}

/** Asks for confirmation. @throws CANCELLED unless the answer is yes, CONFIG_INVALID without a terminal */
async function confirm(directory: MeshDirectory, peers: readonly RunningPeer[]): Promise<void> {
  if (process.stdin.isTTY !== true) {
    const reason = 'there is no terminal'
    throw new ShoalError(
      'CONFIG_INVALID',
      { option: '--yes', reason },
      `shoal chaos injects faults into the mesh in ${directory.path} and asks first: ${reason}, so pass --yes`,
    )
  }
  using prompt = createInterface({ input: process.stdin, output: process.stderr })
  const names = peers.map(({ name }) => name).join(', ')
  const answer = await prompt.question(
    forTerminal(
      `This injects faults into ${names} in ${directory.path}, and leaves files in /chaos. Go on? [y/N] `,
    ),
  )
  if (!/^y(es)?$/i.test(answer.trim())) {
    throw new ShoalError('CANCELLED', { what: 'shoal chaos' }, 'nothing was done')
  }
}

async function attachTo(
  directory: MeshDirectory,
  peer: { name: string } | undefined,
  signal: AbortSignal,
): Promise<Mesh> {
  const serving = await directory.peers()
  const chosen = peer === undefined ? serving : serving.filter(({ name }) => name === peer.name)
  return await attach({
    peers: chosen.flatMap(({ addresses }) => addresses),
    meshKey: await directory.meshKey(),
    name: 'shoal chaos',
    timeoutMs: ATTACH_TIMEOUT_MS,
    signal,
  })
}

/** Attaches a client to the running peers in turn. */
function roundRobinAttach(directory: MeshDirectory, client: number): (signal: AbortSignal) => Promise<Mesh> {
  let turn = client
  return async signal => {
    const serving = await directory.peers()
    return await attachTo(directory, serving[turn++ % Math.max(1, serving.length)], signal)
  }
}

/** Detects the peers' options, for restarting those that have no start record. */
async function detectPeerOptions(
  directory: MeshDirectory,
  names: readonly string[],
  signal: AbortSignal,
): Promise<{ workers: number; allowChaos: boolean }> {
  await using mesh = await attachTo(directory, undefined, signal)
  const { workers } = await mesh.status({ signal })
  const shares = Math.max(1, Math.floor(availableParallelism() / names.length))
  // This no-op request succeeds only on peers started with `--allow-chaos`.
  const allowChaos = await mesh.cutOff([], 0, { signal }).then(
    () => true,
    () => false,
  )
  return { workers: workers ?? shares, allowChaos }
}

async function waitUntilHealed(
  directory: MeshDirectory,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const untilMs = performance.now() + HEAL_TIMEOUT_MS
  let reason = ''
  while (performance.now() < untilMs) {
    try {
      await using mesh = await attachTo(directory, undefined, signal)
      const lacking = unmetCondition(await mesh.status({ signal }), names)
      if (lacking === undefined) return
      reason = lacking
    } catch (error) {
      signal.throwIfAborted()
      reason = String(error)
    }
    await sleep(POLL_MS, { signal })
  }
  throw new ShoalError(
    'TIMEOUT',
    { what: 'the mesh to agree', timeoutMs: HEAL_TIMEOUT_MS },
    `the mesh did not agree again within ${humanMs(HEAL_TIMEOUT_MS)}: ${reason}`,
  )
}

function unmetCondition(status: PeerStatus, names: readonly string[]): string | undefined {
  if (status.leader === undefined) return 'no leader'
  if (status.voters.length < status.votersTarget) return 'voters are missing'
  const up = status.members.filter(({ state, liveness }) => state === 'up' && liveness === 'alive')
  const away = names.filter(name => !up.some(member => member.name === name))
  return away.length > 0 ? `${away.join(', ')} away` : undefined
}

/** Resumes paused peers and restarts killed ones, however the run ended. */
async function restoreAllPeers(
  directory: MeshDirectory,
  names: readonly string[],
  how: { workers: number; allowChaos: boolean },
): Promise<void> {
  for (const peer of await runningPeers(directory)) signalProcess(peer, 'SIGCONT', directory.path)
  const running = new Set((await runningPeers(directory)).map(({ name }) => name))
  for (const name of names) if (!running.has(name)) await restartPeer({ directory, ...how }, name)
}
