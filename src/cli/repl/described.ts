import type { Mesh } from '../../node/index.ts'
import { RDD } from '../../rdd/index.ts'
import { DataFrame } from '../../sql/client.ts'
import { describeError } from '../terminal/error-report.ts'
import { table } from '../terminal/table.ts'
import { colors, note, print } from '../terminal/terminal.ts'

const MESH_HELP = `the mesh: make datasets with mesh.textFile(path), mesh.parallelize(data) or mesh.range(end);
files are at mesh.fs (ls, put, get, head, fsck, …); ask with mesh.jobs() and mesh.report(),
or type .sql, .tables, .status, .report, .fsck, .jobs or .job`

/** What prints a value that `inspect` says too little about. Undefined for other values. */
export function printerOf(value: unknown, mesh: Mesh): ((signal: AbortSignal) => Promise<void>) | undefined {
  if (value instanceof DataFrame) return signal => printColumns(value, signal)
  if (value instanceof RDD) return () => printLineage(value)
  return value === mesh ? async () => note(MESH_HELP) : undefined
}

async function printColumns(frame: Pick<DataFrame, 'columns'>, signal: AbortSignal): Promise<void> {
  print(
    table(await frame.columns({ signal }), [
      ['column', ({ name }) => name],
      ['type', ({ type }) => type],
    ]),
  )
  note(colors.dim(`a DataFrame: ${colors.cyan('.show()')} prints its rows`))
}

/** The hint must be true whether or not an action has run on the RDD. */
async function printLineage(rdd: RDD<unknown>): Promise<void> {
  const { dim, cyan } = colors
  note(await rdd.toDebugString().catch((error: unknown) => describeError(error)))
  note(
    dim(
      `this is a plan: an action runs it, such as ${cyan('.take(5)')}, ${cyan('.count()')} or ${cyan('.collect()')}`,
    ),
  )
}
