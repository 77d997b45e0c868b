import { hash } from 'node:crypto'
import { join } from 'node:path'
import { droppedBuffers } from '../../base/process/garbage.ts'
import { rowSelection } from '../../rows/selection.ts'
import { withoutPeer, type FragmentHost } from '../duckdb/fragment-host.ts'
import { areCostly } from '../udf/trial.ts'
import { ofPart, PIECE_BYTES } from '../../rdd/plan/fragment.ts'
import { hasBucketPerMap } from '../../rdd/plan/inputs/shared-buckets.ts'
import type { Plan, PlanNode } from '../../rdd/plan/plan.ts'
import { branchOf, invalid, operatorName, type Branch } from '../../rdd/engine/branch.ts'
import { fileInput } from '../../rdd/io/formats/file-input.ts'
import { rowsSink, type RowsState } from '../../rdd/engine/sinks/sinks.ts'
import { awaitMemory } from '../../rdd/task/borrowed-memory.ts'
import type { StreamFunction } from '../../rdd/task/stream-step.ts'
import type { MapRange } from '../../rdd/plan/task.ts'
import type { TableCheck } from '../../rdd/plan/result-rules.ts'
import type { TaskContext } from '../../rdd/engine/task-context.ts'
import type { BranchRunner } from '../../rdd/engine/branch-runner.ts'
import { addProfiles } from '../../rdd/plan/schema/step-profile.ts'

/** The rest of a task's memory is left to the operators downstream of the fragment. */
const CHARGED_FRACTION_MAX = 3 / 4

/** The task source for one partition of an SQL fragment. DuckDB is loaded on first use. */
export function fragmentSource(
  task: TaskContext,
  driver: Pick<BranchRunner, 'drive' | 'functionOf'>,
  node: PlanNode & { op: 'fragment' },
  partition: number,
): StreamFunction {
  const { ports, plan, metrics } = task
  const operator = operatorName(node)
  const held = task.reservation(operator)
  let grantedBytes = 0
  let isEconomizing = false
  let producedRows = 0
  const passed = (bytes: number): void => {
    if (isEconomizing) droppedBuffers(bytes)
  }
  const host: FragmentHost = {
    partition,
    partitions: node.partitions,
    operator,
    selection: rowSelection(node.pruning),
    native: ports.native ?? withoutPeer('task', ports.memoryLimitBytes),
    plannedBytes: node.fragment.settings.taskBytes,
    open: file => fileInput(task, file, { start: 0, end: 0 }, operator),
    async readParent(parent, bucket, maps, take) {
      const state: RowsState = { rows: [] }
      const slice = (): undefined => {
        for (const piece of state.rows.splice(0)) {
          if (!(piece instanceof Uint8Array)) throw invalid(`an input of ${operator} is not a file`)
          take(piece)
          passed(piece.length)
        }
      }
      const path = branchOf(plan, node.parents[parent]!, bucket)
      const branch = { ...path, maps: maps ?? writerOf(path, plan) }
      await driver.drive(branch, { name: 'fragment', sink: () => rowsSink, state, hooks: { slice } })
    },
    isOfOneMap: (parent, bucket) => hasBucketPerMap(plan, branchOf(plan, node.parents[parent]!, bucket).leaf),
    sharedPathOf(parent, bucket, maps) {
      const id = node.parents[parent]!
      const { leaf, cached } = branchOf(plan, id, bucket)
      const shuffle = cached ? undefined : task.input.shuffles.find(each => each.node === leaf)
      const directory = ports.native?.jobDirectory?.()
      if (shuffle === undefined || directory === undefined) return undefined
      const content = [plan.nodes[id]!.fingerprint, shuffle.version, bucket, maps]
      return join(directory, hash('sha256', JSON.stringify(content)))
    },
    reserve(totalBytes, isNeeded) {
      const isGranted = ports.reserveMemory(totalBytes, isNeeded)
      if (isGranted) grantedBytes = totalBytes
      return isGranted
    },
    async awaitMemory(totalBytes) {
      if (totalBytes <= grantedBytes) return true
      const isGranted = await awaitMemory(ports, totalBytes, () => task.checkCancelled())
      if (isGranted) grantedBytes = totalBytes
      return isGranted
    },
    economize(totalBytes) {
      isEconomizing = true
      // Rows may feed a user function, which cannot spill.
      if (node.fragment.output.kind !== 'rows')
        held.forceGrow(Math.min(totalBytes, CHARGED_FRACTION_MAX * held.limitBytes) - held.bytes)
    },
    fileBytesMax: plan.resultFiles === 'streamed' ? undefined : plan.resultFiles?.bytesMax,
    sendFilePiece: plan.resultFiles === 'streamed' ? ports.sendFilePiece : undefined,
    free: bytes => ports.free?.(bytes),
    warn: (topic, text) => task.warn(topic, text),
    countRead: bytes => void (metrics.bytesRead += bytes),
    countSaved(rows) {
      metrics.recordsWritten = rows
      producedRows = rows
    },
    addProfile: profile => void (metrics.profile = addProfiles(metrics.profile, profile)),
  }
  return async function* (_none, _partition, signal) {
    // Only a plain scan skips data, and it has no rows if all its ranges are skipped.
    const { skippedFiles, condition } = node.pruning ?? {}
    const source = skippedFiles || condition ? node.fragment.inputs[0]?.source : undefined
    if (source?.kind === 'files' && ofPart(source.ranges, partition).length === 0) return
    const { runFragment } = await import('./run-fragment.ts')
    const functions = new Map(
      node.fragment.settings.functions?.map(({ name, site, fn, ...rest }) => [
        name,
        { ...rest, site, fn: driver.functionOf(fn, `${node.fingerprint} ${name}`) },
      ]),
    )
    // What the parents add to the task's count is replaced, because their elements are pieces of files.
    const readBefore = metrics.recordsRead
    const countRows = (): void => void (metrics.recordsRead = readBefore + producedRows)
    if (functions.values().some(udf => udf.isTimed)) {
      // A trial skips most of the calls that a profile counts.
      host.addProfile = profile => void (metrics.profile = { ...profile, udfs: [] })
      yield [
        await areCostly(functions, signal, (timed, stop) => runFragment(node.fragment, host, stop, timed)),
      ]
      return countRows()
    }
    for await (const elements of runFragment(node.fragment, host, signal, functions)) {
      if (node.fragment.output.kind === 'rows') producedRows += elements.length
      countRows()
      yield elements
      // Files are emitted one piece at a time.
      if (node.fragment.output.kind !== 'rows') passed(PIECE_BYTES)
    }
    countRows()
  }
}

/** Checks the results of a task against a table. The casts of tables are loaded on first use. */
export function tableChecker(json: string, task: TaskContext, signal: AbortSignal): TableCheck {
  const table = JSON.parse(json)
  const loaded = import('./output/table-check.ts')
  return async results => await (await loaded).tableFaults(table, results, task, signal)
}

/** If each task of an exchange has its own bucket, only that map output is fetched, instead of one from every peer. */
function writerOf({ leaf, partition }: Branch, plan: Plan): MapRange | undefined {
  return hasBucketPerMap(plan, leaf) ? { start: partition, end: partition + 1 } : undefined
}
