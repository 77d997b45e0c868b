import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { getHeapStatistics } from 'node:v8'
import {
  hasCode,
  pack,
  ShoalError,
  systemClock,
  systemRandom,
  unpack,
  type AbortOptions,
  type ApplyContext,
  type ErrorCode,
  type Logger,
  type MeshId,
} from '../../base/index.ts'
import { isSlotCommand, type DhtCommand, type ResultOf } from '../../dht/index.ts'
import {
  DiskLogStore,
  mustDrainFirst,
  type DiskSpaceOptions,
  ReplicatedLog,
  type LeaderView,
  type LogDamage,
  type MemberCommand,
  type MemberResult,
  type RaftOptions,
  type VotersOptions,
} from '../../gossip/index.ts'
import type { JobsCommand } from '../../rdd/index.ts'
import { MESH_LOG } from '../config.ts'
import type { InvitationCommand, InvitationResult } from './invitations.machine.ts'
import { LeaderCaller } from './leader-caller.ts'
import { checkNamespaceCapacity } from './namespace-capacity.ts'
import { proposeCommand } from './propose-message.ts'
import type { PeerTransport } from '../../net/index.ts'
import { replay } from './replay.ts'
import { ReplicatedState, type LogCommand } from './replicated-state.machine.ts'
import type { RunsCommand } from './runs/runs-command.ts'
import type { RunsResult } from './runs/runs.machine.ts'
import { packParts, unpackParts } from './state-bytes.ts'
import { VERSION } from '../version.ts'
import type { VersionCommand } from './mesh-version.machine.ts'
import type { ReadersCommand } from '../messages/reader-messages.ts'
import type { ReadersResult } from './readers.machine.ts'
import type { SmallQueriesCommand } from '../messages/small-query-messages.ts'

export interface MeshLogOptions {
  transport: PeerTransport
  directory: string
  meshId: MeshId
  genesis: boolean
  raft?: Partial<RaftOptions>
  voters?: Partial<VotersOptions>
  space?: Partial<DiskSpaceOptions>
  log: Logger
}

export interface ProposeOptions extends AbortOptions {
  /** How long to wait for a leader before NO_QUORUM. @default LEADER_CALL.quorumWaitMs */
  waitMs?: number
}

type Listeners = { applied: Set<(command: LogCommand) => void>; restored: Set<() => void> }

const HEAP_BYTES = getHeapStatistics().heap_size_limit

/** A leader has seen the command, and its answer did not arrive. */
const LEADER_LOST: readonly ErrorCode[] = ['CONNECTION_LOST', 'TIMEOUT', 'UNKNOWN_OUTCOME']

function isRefusal(result: unknown): boolean {
  return typeof result === 'object' && result !== null && 'ok' in result && result.ok === false
}

/**
 * One peer's copy of the Raft log, and the state that results from applying it. The peer's services read `state`, which
 * may lag unless they call `readBarrier`, and change it with the `propose…` methods. A proposal is forwarded to the
 * leader and, unless it is refused, resolves only when this peer has applied it too.
 */
export class MeshLog implements AsyncDisposable {
  readonly state: ReplicatedState
  readonly log: ReplicatedLog
  readonly leader: LeaderCaller
  /** With `#seq`, identifies this process's mutations, so that retries are deduplicated. */
  readonly #clientId = randomBytes(9).toString('base64url')
  readonly #directory: string
  #seq = 0
  readonly #listeners: Listeners

  static async start(options: MeshLogOptions): Promise<MeshLog> {
    const listeners: Listeners = { applied: new Set(), restored: new Set() }
    const state = new ReplicatedState()
    const log = await ReplicatedLog.start({
      transport: options.transport,
      store: new DiskLogStore(options.directory, {
        self: options.transport.self,
        space: options.space ?? {},
      }),
      stateMachine: {
        apply(bytes: Uint8Array, context: ApplyContext) {
          const command = unpack(bytes) as LogCommand
          const result = state.apply(command, context)
          state.version.requireKnown(VERSION)
          for (const listener of listeners.applied) listener(command)
          return result
        },
        snapshot: () => packParts(state.snapshot()),
        *restore(bytes) {
          yield* state.restoring(unpackParts(bytes))
          state.version.requireKnown(VERSION)
          for (const listener of listeners.restored) listener()
        },
        replay,
      },
      meshId: options.meshId,
      genesis: options.genesis,
      ...(options.raft === undefined ? {} : { raft: options.raft }),
      ...(options.voters === undefined ? {} : { voters: options.voters }),
      logger: options.log,
    })
    return new MeshLog(options, state, log, listeners)
  }

  private constructor(
    { transport, directory }: MeshLogOptions,
    state: ReplicatedState,
    log: ReplicatedLog,
    listeners: Listeners,
  ) {
    this.#listeners = listeners
    this.#directory = directory
    this.state = state
    this.log = log
    this.leader = new LeaderCaller({
      transport,
      clock: systemClock,
      random: systemRandom,
      view: {
        leader: () => log.leader()?.peerId,
        onLeader: listener => log.onLeader(listener),
        others: () => transport.connections().flatMap(({ peer, role }) => (role === 'peer' ? [peer] : [])),
        quorum: () => {
          const { term, voters } = log.status()
          return { term, voters }
        },
      },
    })
    transport.handle(proposeCommand, async ({ from, head: { position, ...head }, signal }) => {
      const { files, directories } = state.namespace.usage()
      checkNamespaceCapacity(head, files + directories, HEAP_BYTES)
      try {
        state.version.requireAllowed(head.part, head.command.type)
      } catch {
        // A restarted peer may not have replayed the version yet. Its refusal would deny a first attempt that has committed.
        await this.readBarrier({ signal })
        state.version.requireAllowed(head.part, head.command.type)
      }
      if (head.part === 'gossip') this.#checkTemporaryJoin(head.command)
      const committed = await log.propose(pack(head), { signal })
      // A refused proposer gets the new entries too, as it may read its state next, such as a conflicting file.
      if (!isRefusal(committed.result) || head.part !== 'gossip') log.updateProposer(from, position)
      return committed
    })
  }

  /** The leader's part of the check, because the voters are not in the replicated state. */
  #checkTemporaryJoin(command: MemberCommand): void {
    if (command.type !== 'peer-join' || command.temporary !== true) return
    const { role, voters } = this.log.status()
    // A follower may lag, and only names the leader.
    if (role !== 'leader') return
    if (voters.includes(command.peerId)) throw mustDrainFirst(command.name, 'is a voter')
  }

  /** Calls the listener after each command that this peer applies. The listener must be quick and must not throw. */
  onApplied(listener: (command: LogCommand) => void): void {
    this.#listeners.applied.add(listener)
  }

  /** Calls the listener after the leader's snapshot is installed. The listener must be quick and must not throw. */
  onRestored(listener: () => void): void {
    this.#listeners.restored.add(listener)
  }

  /** The damaged logs that were set aside, and that the operator has not deleted yet. */
  damagedLogs(): LogDamage[] {
    return this.log.status().damages.filter(({ folder }) => existsSync(join(this.#directory, folder)))
  }

  onLeader(listener: (view: LeaderView) => void): () => void {
    return this.log.onLeader(listener)
  }

  async proposeDht<Command extends DhtCommand>(
    command: Command,
    options?: ProposeOptions,
  ): Promise<ResultOf<Command>> {
    const named =
      isSlotCommand(command) || command.session !== undefined
        ? command
        : { ...command, session: { clientId: this.#clientId, seq: ++this.#seq } }
    return (await this.#propose({ part: 'dht', command: named }, options)) as ResultOf<Command>
  }

  async proposeMember(command: MemberCommand, options?: AbortOptions): Promise<MemberResult> {
    return (await this.#propose({ part: 'gossip', command }, options)) as MemberResult
  }

  async proposeJob(command: JobsCommand, options?: AbortOptions): Promise<unknown> {
    return await this.#propose({ part: 'rdd', command }, options)
  }

  async proposeVersion(command: VersionCommand, options?: AbortOptions): Promise<unknown> {
    return await this.#propose({ part: 'mesh', command }, options)
  }

  async proposeInvitation(command: InvitationCommand, options?: AbortOptions): Promise<InvitationResult> {
    return (await this.#propose({ part: 'invitations', command }, options)) as InvitationResult
  }

  async proposeReaders(command: ReadersCommand, options?: AbortOptions): Promise<ReadersResult> {
    return (await this.#propose({ part: 'readers', command }, options)) as ReadersResult
  }

  async proposeRuns(command: RunsCommand, options?: AbortOptions): Promise<RunsResult> {
    return (await this.#propose({ part: 'runs', command }, options)) as RunsResult
  }

  async proposeQueries(command: SmallQueriesCommand, options?: AbortOptions): Promise<unknown> {
    return await this.#propose({ part: 'queries', command }, options)
  }

  async #propose(command: LogCommand, options: ProposeOptions = {}): Promise<unknown> {
    try {
      const position = this.log.position()
      const head = { ...command, ...(position && { position }) }
      const { index, result } = await this.leader.call(proposeCommand, head, { ...options, changes: true })
      // A refusal has changed nothing, and a peer that is refused as a member is not sent the log.
      if (!isRefusal(result))
        await this.log.waitApplied(index, { ...options, timeoutMs: MESH_LOG.applyTimeoutMs })
      return result
    } catch (error) {
      // A leader of the previous release cannot parse a newer entry.
      if (hasCode(error, 'BAD_MESSAGE')) this.state.version.requireAllowed(command.part, command.command.type)
      if (!LEADER_LOST.some(code => hasCode(error, code))) throw error
      const what = command.command.type
      throw new ShoalError(
        'UNKNOWN_OUTCOME',
        { what },
        `the leader was lost while it carried out ${what}: it may have taken effect or not; check before repeating it`,
        { cause: error },
      )
    }
  }

  /** Waits until this peer has applied everything that was acknowledged before the call. */
  async readBarrier(options: AbortOptions = {}): Promise<void> {
    const index = await this.log.readIndex(options)
    await this.log.waitApplied(index, options)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.log.close()
  }
}
