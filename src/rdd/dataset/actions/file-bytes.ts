import { partials, resultPartitions } from '../../lineage/requester.ts'
import { OVERSIZED_FILE } from '../../plan/fragment.ts'
import type { RunOptions } from '../../plan/ports/job-runner.ts'
import type { Dataset } from '../dataset.ts'
import type { LabelledPlan } from '../job-groups.ts'
import { frozen, type ActionOptions } from '../run.ts'
import { orderedPartials, toLocalIterator } from './element-actions.ts'
import { IncomingFile } from './incoming-file.ts'

/**
 * Streams the files that the last step of a query writes, in the order of its partitions. If the context limits unfetched
 * output, each task gets an equal share of that limit. One that exceeds it stops, and runs again at the consumer's pace
 * when its turn has come.
 */
export async function* fileBytes(
  dataset: Dataset,
  options: ActionOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { unfetchedBytes } = dataset.environment.runner.limits
  if (unfetchedBytes === undefined) return yield* toLocalIterator<Uint8Array>(dataset, options)
  const plan = await frozen(dataset, { kind: 'collect' }, options)
  const bytesMax = Math.ceil(unfetchedBytes / Math.max(1, resultPartitions(plan).length))
  const limited = { ...plan, resultFiles: { bytesMax } }
  for await (const { partition, rows } of orderedPartials(dataset, limited, options))
    yield* rows.includes(OVERSIZED_FILE) ? streamed(dataset, plan, partition, options) : bytesIn(rows)
}

async function* streamed(
  { environment }: Dataset,
  { labels, ...plan }: LabelledPlan,
  partition: number,
  { name, signal }: ActionOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  const file = new IncomingFile()
  const stop = new AbortController()
  const options: RunOptions = {
    ...(name !== undefined && { name }),
    // A task that waits for its consumer is no straggler.
    labels: { ...labels, speculation: false },
    signal: AbortSignal.any([stop.signal, ...(signal ? [signal] : [])]),
    ordered: true,
    onFilePiece: piece => file.offer(piece),
  }
  const single = { ...plan, only: [partition], resultFiles: 'streamed' as const }
  const completed = file.complete(Array.fromAsync(partials(environment.runner, single, options)))
  try {
    yield* file.bytes
  } finally {
    stop.abort('its rows are no longer read')
    await completed
  }
}

function bytesIn(rows: readonly unknown[]): Uint8Array[] {
  return rows.filter(row => row instanceof Uint8Array)
}
