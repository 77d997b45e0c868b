import { invariant, ShoalError, toWire, type ApplyContext, type SubMachine } from '../../base/index.ts'
import { AGED_BETWEEN_TERMS_MS, NAMESPACE_DEFAULTS, type NamespaceLimits } from '../config.ts'
import { beginAppend } from './commands/appends.ts'
import * as changes from './commands/changes.ts'
import type {
  CommandOf,
  CommandType,
  NamespaceAnswers,
  NamespaceCommand,
  NamespaceResult,
  Refusal,
} from './namespace-commands.ts'
import { badCommand, type Apply, type CommandContext } from './commands/command-context.ts'
import * as leases from './commands/leases.ts'
import { commitFileOrAppend } from './old-commands/appends.ts'
import { commitOutput, extendLeases } from './old-commands/outputs.ts'
import { mergeOutput } from './commands/merged-outputs.ts'
import { moveUnchanged, mv, rename } from './commands/moves.ts'
import { NamespaceView } from './namespace-view.ts'
import * as removals from './commands/removals.ts'
import * as snapshots from './commands/snapshot-changes.ts'
import { NamespaceState } from './tree/namespace-state.ts'
import type { NamespacePart } from './namespace-snapshot-parts.ts'
import { NamespaceSnapshotReader } from './namespace-snapshot-reader.ts'
import { namespaceParts } from './namespace-snapshot-writer.ts'
import { fencePuts, putFile, putFiles } from './commands/small-files.ts'
import { concat, truncate } from './commands/splices.ts'
import { beginFiles, stageFiles } from './commands/staged-files.ts'
import * as writes from './commands/writes.ts'
import { SessionTable, type SessionRow } from './session-table.ts'

/** Version 5 only adds to version 4: seams, borrowed blocks and the sources of `concat`. Both are read. */
const SNAPSHOT_VERSION = 5

const COMMANDS: { [Type in CommandType]: Apply<Type> } = {
  mkdir: changes.mkdir,
  'begin-file': writes.beginFile,
  'begin-append': beginAppend,
  'add-blocks': writes.addBlocks,
  'commit-file': commitFileOrAppend,
  'commit-append': writes.commitAppend,
  concat,
  truncate,
  'put-file': putFile,
  'put-files': putFiles,
  'fence-puts': fencePuts,
  'abandon-file': leases.abandonFile,
  'extend-lease': leases.extendLease,
  'extend-leases': extendLeases,
  'expire-leases': leases.expireLeases,
  'commit-output': commitOutput,
  'begin-files': beginFiles,
  'stage-files': stageFiles,
  'merge-output': mergeOutput,
  mv,
  rename,
  'move-unchanged': moveUnchanged,
  rm: removals.rm,
  undelete: removals.undelete,
  expunge: removals.expunge,
  'set-quota': changes.setQuota,
  'set-replication': changes.setReplication,
  'set-attributes': changes.setAttributes,
  touch: changes.touch,
  'create-snapshot': snapshots.createSnapshot,
  'rename-snapshot': snapshots.renameSnapshot,
  'delete-snapshot': snapshots.deleteSnapshot,
  'hold-files': changes.holdFiles,
  'report-holders': changes.reportHolders,
  batch,
}

interface FirstPart {
  version: number
  /** Log time and term of the newest entry. */
  timeMs: number
  term: number
}

interface SessionsPart {
  kind: 'sessions'
  rows: SessionRow[]
}

/**
 * The name node's replicated state machine: the blocks of each file, and their holders. It is deterministic, and log
 * time is its only clock. A command either applies atomically, or is refused and changes nothing.
 *
 * Invariants (with those of `NamespaceState`): a file is fully visible or not at all; a committed block is freed only
 * when no file, snapshot or hold references it; a block's last holder is never removed; an output directory has one winner; a
 * snapshot never changes.
 */
export class Namespace extends NamespaceView implements SubMachine<NamespaceCommand, NamespaceResult> {
  readonly #state: NamespaceState
  readonly #limits: NamespaceLimits
  readonly #sessions: SessionTable
  /** Log time of the newest entry. It must not decrease, or expired leases would become valid again. */
  #timeMs = 0
  /** The term of the newest entry. */
  #term = 0

  constructor(limits: Partial<NamespaceLimits> = {}) {
    const all = { ...NAMESPACE_DEFAULTS, ...limits }
    const state = new NamespaceState(all.slotCount)
    super(state, all.slotCount)
    this.#state = state
    this.#limits = all
    this.#sessions = new SessionTable(all)
  }

  /** Log time of the newest entry. All that is written later has at least this `modifiedMs`. */
  get timeMs(): number {
    return this.#timeMs
  }

  apply(command: NamespaceCommand, { timeMs, index, term }: ApplyContext): NamespaceResult {
    invariant(timeMs >= this.#timeMs, 'log time does not go back')
    this.#advanceTime(timeMs, term)
    // Fence reports from a deposed leader's planner, which no longer controls the replicas.
    if (command.type === 'report-holders' && command.term !== undefined && command.term !== term) {
      const details = { term: command.term, seen: term }
      return { ok: false, error: toWire(new ShoalError('STALE_LEADER', details)) }
    }
    const { session } = command
    const first = session === undefined ? undefined : this.#sessions.cachedResult(session)
    if (first !== undefined) return first
    const result = attempt({ state: this.#state, limits: this.#limits, timeMs, index }, command.type, command)
    // BUSY is not cached, because a retry may succeed.
    const final = result.ok || result.error.code !== 'BUSY'
    if (session !== undefined && final) this.#sessions.cacheResult(session, result, timeMs)
    return result
  }

  #advanceTime(timeMs: number, term: number): void {
    const jumpMs = timeMs - this.#timeMs - AGED_BETWEEN_TERMS_MS
    if (term !== this.#term && jumpMs > 0) {
      this.#state.onTimeJump(timeMs, jumpMs)
      this.#sessions.onTimeJump(jumpMs)
    }
    this.#timeMs = timeMs
    this.#term = term
  }

  /** Returns small parts, so that restoring can yield between them. */
  snapshot(): unknown[] {
    const first: FirstPart = { version: SNAPSHOT_VERSION, timeMs: this.#timeMs, term: this.#term }
    const sessions = this.#sessions.snapshot().map((rows): SessionsPart => ({ kind: 'sessions', rows }))
    return [first, ...sessions, ...namespaceParts(this.#state)]
  }

  restore(parts: unknown): void {
    for (const _ of this.restoring(parts as unknown[]));
  }

  /** Fills a new namespace, yielding after each part. It must not be read until it finishes. */
  *restoring(parts: Iterable<unknown>): Generator<undefined> {
    invariant(this.#term === 0 && this.#timeMs === 0, 'only a new namespace is restored')
    const reader = new NamespaceSnapshotReader(this.#state)
    let begun = false
    for (const part of parts) {
      if (!begun) this.#begin(part as FirstPart)
      else if ((part as SessionsPart).kind === 'sessions') this.#sessions.restore((part as SessionsPart).rows)
      else reader.take(part as NamespacePart)
      begun = true
      yield
    }
    invariant(begun, 'a namespace snapshot has a beginning')
    yield* reader.finish()
  }

  #begin({ version, timeMs, term }: FirstPart): void {
    const isKnown = version === 4 || version === SNAPSHOT_VERSION
    invariant(isKnown, `a namespace snapshot of version ${version} is known`)
    this.#timeMs = timeMs
    this.#term = term
  }

  assertInvariants(): void {
    this.#state.assertInvariants()
    invariant(this.#state.writes.size <= this.#limits.leasesMax, 'open writes are bounded')
    invariant(this.#state.snapshots.size <= this.#limits.snapshotsMax, 'snapshots are bounded')
    invariant(this.#sessions.size <= this.#limits.sessionsMax, 'sessions are bounded')
  }
}

/** Each command of a batch is atomic, but the batch is not. */
function batch(
  context: CommandContext,
  { commands, ignored }: CommandOf<'batch'>,
): NamespaceAnswers['batch'] {
  const answers: NamespaceAnswers['batch']['answers'] = []
  for (const command of commands) {
    const result = attempt(context, command.type, command)
    if (!result.ok && !ignored.includes(result.error.code)) break
    answers.push(result.ok ? result : null)
  }
  return { ok: true, answers }
}

function attempt<Type extends CommandType>(
  context: CommandContext,
  type: Type,
  command: CommandOf<Type>,
): NamespaceAnswers[Type] | Refusal {
  try {
    // A newer leader's command: every peer of this version refuses it alike.
    if (!Object.hasOwn(COMMANDS, type)) throw badCommand(command, 'this version does not know it')
    return COMMANDS[type](context, command)
  } catch (error) {
    if (error instanceof ShoalError) return { ok: false, error: toWire(error) }
    throw error
  }
}
