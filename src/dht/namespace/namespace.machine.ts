import { invariant, ShoalError, toWire, type ApplyContext, type SubMachine } from '../../base/index.ts'
import { AGED_BETWEEN_TERMS_MS, NAMESPACE_DEFAULTS, type NamespaceLimits } from '../config.ts'
import { beginAppend } from './commands/appends.ts'
import * as changes from './commands/changes.ts'
import type { NamespaceCommand, NamespaceResult } from './namespace-commands.ts'
import { badCommand, type CommandContext } from './commands/command-context.ts'
import * as leases from './commands/leases.ts'
import { mergeOutput } from './commands/merged-outputs.ts'
import { mv, rename } from './commands/moves.ts'
import { commitOutput } from './commands/outputs.ts'
import { NamespaceQueries } from './namespace-queries.ts'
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

/**
 * Version 5 adds seams, borrowed blocks and the sources of `concat`. A state without these is written as version 4, the
 * format that 0.2.0 stored.
 */
const SNAPSHOT_VERSION = { plain: 4, spliced: 5 } as const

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
 * when no file or snapshot references it; a block's last holder is never removed; an output directory has one winner; a
 * snapshot never changes.
 */
export class Namespace extends NamespaceQueries implements SubMachine<NamespaceCommand, NamespaceResult> {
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
    const result = attempt({ state: this.#state, limits: this.#limits, timeMs, index }, command)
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
    const { parts, isSpliced } = namespaceParts(this.#state)
    const version = SNAPSHOT_VERSION[isSpliced ? 'spliced' : 'plain']
    const first: FirstPart = { version, timeMs: this.#timeMs, term: this.#term }
    const sessions = this.#sessions.snapshot().map((rows): SessionsPart => ({ kind: 'sessions', rows }))
    return [first, ...sessions, ...parts]
  }

  restore(parts: unknown): void {
    for (const _ of this.restoring(parts as unknown[]));
  }

  /** Restores incrementally, yielding after each part. The namespace must not be read until it finishes. */
  *restoring(parts: Iterable<unknown>): Generator<undefined> {
    const reader = new NamespaceSnapshotReader(this.#state)
    this.#sessions.clear()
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
    const isKnown = version === SNAPSHOT_VERSION.plain || version === SNAPSHOT_VERSION.spliced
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

function attempt(context: CommandContext, command: NamespaceCommand): NamespaceResult {
  try {
    return perform(context, command)
  } catch (error) {
    if (error instanceof ShoalError) return { ok: false, error: toWire(error) }
    throw error
  }
}

function perform(context: CommandContext, command: NamespaceCommand): NamespaceResult {
  switch (command.type) {
    case 'mkdir':
      return changes.mkdir(context, command)
    case 'begin-file':
      return writes.beginFile(context, command)
    case 'begin-append':
      return beginAppend(context, command)
    case 'add-blocks':
      return writes.addBlocks(context, command)
    case 'commit-file':
      return writes.commitFile(context, command)
    case 'commit-append':
      return writes.commitMergingAppend(context, command)
    case 'concat':
      return concat(context, command)
    case 'truncate':
      return truncate(context, command)
    case 'put-file':
      return putFile(context, command)
    case 'put-files':
      return putFiles(context, command)
    case 'fence-puts':
      return fencePuts(context, command)
    case 'abandon-file':
      return leases.abandonFile(context, command)
    case 'extend-lease':
      return leases.extendLease(context, command)
    case 'extend-leases':
      return leases.extendLeases(context, command)
    case 'expire-leases':
      return leases.expireLeases(context)
    case 'commit-output':
      return commitOutput(context, command)
    case 'begin-files':
      return beginFiles(context, command)
    case 'stage-files':
      return stageFiles(context, command)
    case 'merge-output':
      return mergeOutput(context, command)
    case 'mv':
      return mv(context, command)
    case 'rename':
      return rename(context, command)
    case 'rm':
      return removals.rm(context, command)
    case 'undelete':
      return removals.undelete(context, command)
    case 'expunge':
      return removals.expunge(context, command)
    case 'set-quota':
      return changes.setQuota(context, command)
    case 'set-replication':
      return changes.setReplication(context, command)
    case 'set-attributes':
      return changes.setAttributes(context, command)
    case 'touch':
      return changes.touch(context, command)
    case 'create-snapshot':
      return snapshots.createSnapshot(context, command)
    case 'rename-snapshot':
      return snapshots.renameSnapshot(context, command)
    case 'delete-snapshot':
      return snapshots.deleteSnapshot(context, command)
    case 'report-holders':
      return changes.reportHolders(context, command)
  }
  // A newer leader's command: every peer of this version refuses it alike.
  throw badCommand(command, 'this version does not know it')
}
