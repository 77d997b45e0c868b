import { toWire, type ApplyContext, type PeerId, type WireError } from '../../base/index.ts'
import {
  isSlotCommand,
  Namespace,
  SlotTable,
  type DhtCommand,
  type DhtResult,
  type NamespaceCommand,
  type NamespaceResult,
} from '../../dht/index.ts'
import { Members, type MemberCommand, type MemberResult } from '../../gossip/index.ts'
import { Jobs, type JobsCommand, type JobsResult } from '../../rdd/index.ts'
import { Invitations, type InvitationCommand, type InvitationResult } from './invitations.machine.ts'
import { MeshVersion, type VersionCommand, type VersionResult } from './mesh-version.machine.ts'
import type { RunsCommand } from './runs/runs-command.ts'
import { Runs } from './runs/runs.machine.ts'
import type { ReadersCommand } from '../messages/reader-messages.ts'
import { Readers } from './readers.machine.ts'
import type { SmallQueriesCommand } from '../messages/small-query-messages.ts'
import { SmallQueries } from './small-queries.machine.ts'

/** A log entry. `part` selects the state machine that applies the command. */
export type LogCommand =
  | { part: 'gossip'; command: MemberCommand }
  | { part: 'dht'; command: DhtCommand }
  | { part: 'rdd'; command: JobsCommand }
  | { part: 'mesh'; command: VersionCommand }
  | { part: 'invitations'; command: InvitationCommand }
  | { part: 'readers'; command: ReadersCommand }
  | { part: 'runs'; command: RunsCommand }
  | { part: 'queries'; command: SmallQueriesCommand }

export type LogResult =
  | MemberResult
  | DhtResult
  | JobsResult
  | VersionResult
  | InvitationResult
  | { ok: false; error: WireError }

/** Version of the snapshot; an older peer refuses a newer one instead of misreading it. */
const SNAPSHOT_VERSION = 3

/**
 * All state that the peers agree on, composed of one state machine for each subject. `MeshLog` applies committed
 * entries to it, and so does the thread that builds snapshots. It is deterministic, so every peer has the same state at
 * the same log index.
 */
export class ReplicatedState {
  readonly members = new Members(peer => this.#holdsData(peer))
  readonly slots: SlotTable
  readonly version = new MeshVersion()
  readonly jobs = new Jobs(this.version)
  readonly invitations = new Invitations()
  readonly readers = new Readers()
  readonly runs: Runs = new Runs(this.version, path => this.namespace.exists(path))
  readonly queries = new SmallQueries()
  #namespace: Namespace

  constructor(options: { slotCount?: number } = {}) {
    this.slots = new SlotTable(options.slotCount)
    this.#namespace = this.#newNamespace()
  }

  /** Do not hold on to the result: installing a snapshot replaces the namespace. */
  get namespace(): Namespace {
    return this.#namespace
  }

  #newNamespace(): Namespace {
    return new Namespace({ slotCount: this.slots.slotCount })
  }

  #holdsData(peer: PeerId): boolean {
    for (let slot = 0; slot < this.slots.slotCount; slot++) {
      const { owners, pending, retiring } = this.slots.row(slot)
      if ([...owners, ...pending, ...retiring].includes(peer)) return true
      for (const { holders } of this.namespace.blocksInSlot(slot)) if (holders.includes(peer)) return true
    }
    return false
  }

  /** Applies a command. It never throws: all peers reject an invalid command identically, and change nothing. */
  apply(command: LogCommand, context: ApplyContext): LogResult {
    try {
      const fenced = this.runs.fence(writerOf(command))
      if (fenced !== undefined) return { ok: false, error: toWire(fenced) }
      switch (command.part) {
        case 'gossip':
          return this.members.apply(command.command, context)
        case 'dht': {
          if (isSlotCommand(command.command)) return this.slots.apply(command.command, context)
          const result = this.namespace.apply(command.command, context)
          for (const applied of appliedCommands(command.command, result))
            if (applied.type === 'rename') this.runs.noteRename(writerOf(command), applied)
          return result
        }
        case 'rdd':
          return this.jobs.apply(command.command, context)
        case 'mesh':
          return this.version.apply(command.command)
        case 'invitations':
          return this.invitations.apply(command.command, context)
        case 'readers':
          return this.readers.apply(command.command)
        case 'runs':
          return this.runs.apply(command.command, context)
        case 'queries':
          return this.queries.apply(command.command, context)
      }
    } catch (error) {
      const { code, message } = toWire(error)
      // The stack is left out, as it differs between versions of the program, and the answer must not.
      return { ok: false, error: { code, message, details: {} } }
    }
    return {
      ok: false,
      error: { code: 'UNKNOWN_MESSAGE', message: 'no such command', details: { type: 'log' } },
    }
  }

  /** The state in parts, each small enough to decode without blocking the event loop. */
  snapshot(): unknown[] {
    const mesh = this.version.snapshot()
    const invitations = this.invitations.snapshot()
    const readers = this.readers.snapshot()
    const runs = this.runs.snapshot()
    const queries = this.queries.snapshot()
    const first = {
      version: SNAPSHOT_VERSION,
      members: this.members.snapshot(),
      slots: this.slots.snapshot(),
      jobs: this.jobs.snapshot(),
      ...(mesh === undefined ? {} : { mesh }),
      ...(invitations === undefined ? {} : { invitations }),
      ...(readers === undefined ? {} : { readers }),
      ...(runs === undefined ? {} : { runs }),
      ...(queries === undefined ? {} : { queries }),
    }
    return [first, ...this.namespace.snapshot()]
  }

  restore(parts: Iterable<unknown>): void {
    for (const _ of this.restoring(parts));
  }

  /** Restores a snapshot incrementally. The last step replaces the old state atomically. */
  *restoring(parts: Iterable<unknown>): Generator<undefined> {
    const iterator = parts[Symbol.iterator]()
    const { version, members, slots, jobs, mesh, invitations, readers, runs, queries } = (iterator.next()
      .value ?? {}) as Record<string, unknown>
    if (version !== SNAPSHOT_VERSION)
      throw new Error(`a snapshot of version ${String(version)} cannot be read`)
    const namespace = this.#newNamespace()
    yield* namespace.restoring({ [Symbol.iterator]: () => iterator })
    this.members.restore(members)
    this.slots.restore(slots)
    this.jobs.restore(jobs)
    this.version.restore(mesh)
    this.invitations.restore(invitations)
    this.readers.restore(readers)
    this.runs.restore(runs)
    this.queries.restore(queries)
    this.#namespace = namespace
  }

  assertInvariants(): void {
    this.members.assertInvariants()
    this.slots.assertInvariants()
    this.namespace.assertInvariants()
    this.jobs.assertInvariants()
    this.version.assertInvariants()
    this.invitations.assertInvariants()
    this.readers.assertInvariants()
    this.runs.assertInvariants()
    this.queries.assertInvariants()
  }
}

/** The command, or those of a batch, unless they were refused. */
function appliedCommands(command: NamespaceCommand, result: NamespaceResult): NamespaceCommand[] {
  if (!result.ok) return []
  if (command.type !== 'batch' || !('answers' in result)) return [command]
  return command.commands.filter((_, at) => result.answers[at])
}

/** The id of whoever asked for the change. `Runs.fence` refuses it if it belongs to an attempt that has ended. */
function writerOf({ part, command }: LogCommand): string | undefined {
  if (part === 'rdd') return command.type === 'detach' ? command.job.jobId : undefined
  if (part !== 'dht' || isSlotCommand(command)) return undefined
  return ('writer' in command ? command.writer : undefined) ?? command.session?.clientId
}
