import {
  asFileId,
  hasCode,
  timerMs,
  toWire,
  withDeadline,
  type BlockId,
  type PeerId,
} from '../../base/index.ts'
import { parseBlockId } from '../block-id.ts'
import type { CopyOptions, CopyRequest, CopyResult } from '../transfer/block-service.ts'
import { REPAIR_DEFAULTS, TRASH_AGE_MS, type RepairOptions } from '../config.ts'
import { isSlotCommand, type DhtCommand } from '../dht-commands.ts'
import { ignoreRejection, type FileServicePorts } from '../file-ports.ts'
import { blockDelete } from '../messages/block-messages.ts'
import type { SmallFile } from '../namespace/namespace-commands.ts'
import { Repair, type RepairEffect, type RepairEvent, type RepairMember } from './repair.machine.ts'
import { slotOf } from '../slots/ring.ts'
import type { SlotCommand } from '../slots/slot-table.machine.ts'

export interface RepairDriverPorts extends FileServicePorts {
  /** Asks a peer to verify its replica of a block, or to fetch one (`FileService.askToCopy`). */
  askToCopy(peer: PeerId, request: CopyRequest, options?: CopyOptions): Promise<CopyResult>
}

/** The `repair` option of `createPeer`: timers and limits of re-replication, rebalancing and the trash. */
export interface RepairDriverOptions extends Partial<RepairOptions> {
  /** Interval of the planner's ticks while retries, grace periods or scans are pending. @default 250 */
  tickMs?: number
  /** Interval for dropping expired leases, while there are open writes. @default 30_000 */
  leaseSweepMs?: number
  /** How long removed files stay in the trash. @default 86_400_000 */
  trashAgeMs?: number
}

const TICK_MS = 250
const LEASE_SWEEP_MS = 30_000
/** Trash sweeps per retention period. */
const TRASH_SWEEPS = 24

/**
 * Runs the `Repair` machine on the leader: turns applied commands, membership changes and finished copies into its
 * events, and performs its effects. It also proposes lease and trash expiry. Each term starts a new machine, which
 * derives everything from the replicated state.
 */
export class RepairDriver implements Disposable {
  readonly #ports: RepairDriverPorts
  readonly #options: RepairOptions
  readonly #tickMs: number
  readonly #leaseSweepMs: number
  readonly #trashAgeMs: number
  #trashDueMs = 0
  #run:
    | {
        machine: Repair
        stop: AbortController
        timer?: NodeJS.Timeout
        /** The timer is set for the next rescan, or not at all. */
        asleep: boolean
        leaseTimer: NodeJS.Timeout
        /** The next slice of work is already scheduled. */
        continuing: boolean
      }
    | undefined

  constructor(ports: RepairDriverPorts, options: RepairDriverOptions = {}) {
    const { tickMs = TICK_MS, leaseSweepMs = LEASE_SWEEP_MS, trashAgeMs = TRASH_AGE_MS, ...repair } = options
    this.#ports = ports
    this.#options = { ...REPAIR_DEFAULTS, slotCount: ports.slots().slotCount, ...repair }
    this.#tickMs = tickMs
    this.#leaseSweepMs = leaseSweepMs
    this.#trashAgeMs = trashAgeMs
  }

  /**
   * Call once this peer leads and has applied its term's first entry.
   * @param members all members in the log
   * @param term fences the reports, which are refused in any other term
   */
  start(members: readonly RepairMember[], term?: number): void {
    this.stop()
    const views = { slots: this.#ports.slots(), blocks: this.#ports.namespace() }
    const machine = new Repair(this.#options, views, term)
    const stop = new AbortController()
    const leaseTimer = setInterval(() => this.#expireLeases(stop.signal), this.#leaseSweepMs)
    leaseTimer.unref()
    this.#run = { machine, stop, asleep: true, leaseTimer, continuing: false }
    this.#step({ type: 'members-changed', members })
  }

  /** Call on losing leadership. Peers finish the copies in flight, but their results are ignored. */
  stop(): void {
    if (this.#run === undefined) return
    clearTimeout(this.#run.timer)
    clearInterval(this.#run.leaseTimer)
    this.#run.stop.abort()
    this.#run = undefined
  }

  [Symbol.dispose](): void {
    this.stop()
  }

  /** Call whenever the log changes a member. A no-op except on the leader. */
  onMembers(members: readonly RepairMember[]): void {
    this.#step({ type: 'members-changed', members })
  }

  /** Call after each file system command is applied. A no-op except on the leader. */
  onApplied(command: DhtCommand): void {
    if (this.#run === undefined) return
    if (isSlotCommand(command)) return this.#step({ type: 'slots-changed' })
    const slots = this.#slotsOf(command)
    if (slots.length > 0) this.#step({ type: 'blocks-changed', slots })
  }

  /** The live peers that refuse copies because their disks are full. Empty except on the leader. */
  fullPeers(): PeerId[] {
    return this.#run?.machine.fullPeers() ?? []
  }

  /** Proposes lease and trash expiry. Without the former, a dead writer's blocks would never be freed. */
  #expireLeases(signal: AbortSignal): void {
    const namespace = this.#ports.namespace()
    if (namespace.openWrites() > 0) ignoreRejection(this.#propose({ type: 'expire-leases' }, signal))
    // Expiry uses log time, which advances only with writes, so this proposes periodically whatever the age.
    const nowMs = this.#ports.clock.nowMs()
    if (namespace.oldestTrashMs() === undefined || nowMs < this.#trashDueMs) return
    this.#trashDueMs = nowMs + this.#trashAgeMs / TRASH_SWEEPS
    ignoreRejection(this.#propose({ type: 'expunge', ageMs: this.#trashAgeMs }, signal))
  }

  #step(event: RepairEvent): void {
    const run = this.#run
    if (run === undefined) return
    const nowMs = this.#ports.clock.nowMs()
    const effects = run.machine.step(event, nowMs)
    if (run.asleep || event.type === 'tick') {
      const idleMs = event.type === 'tick' ? run.machine.idleForMs(nowMs) : 0
      clearTimeout(run.timer)
      run.asleep = idleMs > this.#tickMs
      run.timer = setTimeout(
        () => this.#step({ type: 'tick' }),
        timerMs(Math.max(idleMs, this.#tickMs)),
      ).unref()
    }
    for (const effect of effects) {
      this.#perform(effect, run.stop.signal).then(
        outcome => {
          // Ignore outcomes from an earlier term.
          if (this.#run === run) this.#step(outcome)
        },
        (error: unknown) => {
          this.#ports.log.error(
            { effect: effect.type, error: toWire(error) },
            'repair could not perform an effect',
          )
        },
      )
    }
    if (!run.machine.isBusy || run.continuing) return
    run.continuing = true
    // Yield to the event loop between slices of work.
    setImmediate(() => {
      run.continuing = false
      if (this.#run === run) this.#step({ type: 'tick' })
    })
  }

  /** Resolves with the outcome as an event. Network and peer failures do not reject. */
  async #perform(effect: RepairEffect, signal: AbortSignal): Promise<RepairEvent> {
    switch (effect.type) {
      case 'propose':
        return {
          type: 'proposal-settled',
          id: effect.id,
          accepted: await this.#propose(effect.command, signal),
        }
      case 'copy': {
        const { blockId, to } = effect
        const outcome = await this.#copy(effect, signal)
        if (outcome === 'done') return { type: 'copy-finished', blockId, to }
        return { type: 'copy-failed', blockId, to, isFull: outcome === 'full' }
      }
      case 'check': {
        const { blockId, peer } = effect
        const good = (await this.#copy({ ...effect, to: peer, urgent: false }, signal)) === 'done'
        return { type: 'check-settled', blockId, peer, good }
      }
      case 'drop':
        await this.#drop(effect.blockId, effect.peer, signal)
        return { type: 'drop-settled', blockId: effect.blockId, peer: effect.peer }
    }
  }

  async #propose(command: DhtCommand, signal: AbortSignal): Promise<boolean> {
    using deadline = withDeadline(`the entry ${command.type}`, this.#options.effectTimeoutMs, signal)
    try {
      const result = await this.#ports.propose(command, { signal: deadline })
      if (!result.ok)
        this.#ports.log.info({ command: command.type, error: result.error }, 'repair was refused')
      return result.ok
    } catch (error) {
      if (!signal.aborted)
        this.#ports.log.info({ command: command.type, reason: String(error) }, 'repair must wait')
      return false
    }
  }

  /** Asks a peer to fetch a block. A peer that has it verifies its replica, and fetches only if that is bad. */
  async #copy(
    effect: Omit<Extract<RepairEffect, { type: 'copy' }>, 'type'>,
    signal: AbortSignal,
  ): Promise<'done' | 'full' | 'failed'> {
    const { slot, epoch, blockId, sizeBytes, sha256, to, from, urgent } = effect
    const { clock } = this.#ports
    let reportedMs = clock.nowMs()
    const onProgress = (): void => {
      if (signal.aborted || clock.nowMs() - reportedMs < this.#tickMs) return
      reportedMs = clock.nowMs()
      this.#step({ type: 'copy-progress', blockId, peer: to })
    }
    try {
      const { copied } = await this.#ports.askToCopy(
        to,
        { blockId, bytes: sizeBytes, sha256, from, fence: { slot, epoch }, urgent },
        { signal, onProgress },
      )
      this.#ports.log.debug({ block: blockId, to, copied }, 'a copy was made')
      return 'done'
    } catch (error) {
      if (!signal.aborted)
        this.#ports.log.warn({ block: blockId, to, reason: String(error) }, 'a copy failed')
      return hasCode(error, 'DISK_FULL') ? 'full' : 'failed'
    }
  }

  /**
   * Asks a peer to delete an excess replica. Best effort: the peer decides, and its orphan collector is the fallback.
   */
  async #drop(blockId: BlockId, peer: PeerId, signal: AbortSignal): Promise<void> {
    const { transport, log } = this.#ports
    const appliedIndex = this.#ports.appliedIndex()
    try {
      await transport.call(peer, blockDelete, { blockId, appliedIndex }, { signal })
    } catch (error) {
      log.debug(
        { block: blockId, peer, reason: String(error) },
        'a surplus copy stays until its peer collects it',
      )
    }
  }

  /** Skips new blocks that are already placed correctly, to avoid rescanning their whole slots. */
  #unsettledSlots(files: readonly SmallFile[]): number[] {
    return files.flatMap(({ fileId, replication, block }) => {
      if (block === undefined) return []
      const slot = slotOf(fileId, 0, this.#options.slotCount)
      const { owners, pending, retiring } = this.#ports.slots().row(slot)
      const isSettled =
        pending.length + retiring.length === 0 &&
        block.holders.length === replication &&
        block.holders.every((peer, at) => peer === owners[at] && this.#ports.isAlive(peer))
      return isSettled ? [] : [slot]
    })
  }

  /** Slots whose blocks or holders the command touched; removals need no repair. */
  #slotsOf(command: Exclude<DhtCommand, SlotCommand>): number[] {
    const { slotCount } = this.#options
    switch (command.type) {
      case 'add-blocks':
      case 'commit-append':
        return command.blocks.map(block => slotOf(command.fileId, block.index, slotCount))
      case 'truncate':
        return command.cut === undefined ? [] : [slotOf(command.fileId, command.cut.block.index, slotCount)]
      case 'put-file':
        return this.#unsettledSlots([command])
      case 'put-files':
        return this.#unsettledSlots(command.files)
      case 'stage-files':
        return command.files.map(({ fileId }) => slotOf(fileId, 0, slotCount))
      case 'report-holders':
        return command.blocks.flatMap(({ blockId }) => {
          const name = parseBlockId(blockId)
          return name === undefined ? [] : [slotOf(asFileId(name.fileId), name.index, slotCount)]
        })
      case 'concat': {
        // The sources' blocks may have a new replication factor. The command may also have been refused.
        const namespace = this.#ports.namespace()
        const isFile = namespace.exists(command.path) && namespace.stat(command.path).type === 'file'
        return isFile ? namespace.blocksOf(command.path).map(({ slot }) => slot) : []
      }
      case 'set-replication':
        // This may affect any number of blocks, so rescan every slot.
        return this.#ports.namespace().slotsWithData()
      case 'batch': {
        // No other command of a batch needs repair.
        const setting = command.commands.find(({ type }) => type === 'set-replication')
        return setting === undefined ? [] : this.#slotsOf(setting)
      }
      case 'mkdir':
      case 'begin-file':
      case 'commit-file':
      case 'fence-puts':
      case 'abandon-file':
      case 'extend-lease':
      case 'extend-leases':
      case 'mv':
      case 'rename':
      case 'move-unchanged':
      case 'rm':
      case 'begin-append':
      case 'undelete':
      case 'expunge':
      case 'set-quota':
      case 'hold-files':
      case 'create-snapshot':
      case 'rename-snapshot':
      case 'delete-snapshot':
      case 'set-attributes':
      case 'touch':
      case 'commit-output':
      case 'begin-files':
      case 'merge-output':
      case 'expire-leases':
        break
    }
    return []
  }
}
