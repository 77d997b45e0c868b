import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { CsvOptions } from '../../io/formats/csv/csv-options.ts'
import { csvDelimiter } from '../../io/formats/csv/csv-files.ts'
import { requesterInput } from '../../io/formats/file-input.ts'
import type { FileResolver } from '../../plan/ports/job-runner.ts'
import type { NodeId, Plan } from '../../plan/plan.ts'

/** The number of files to sniff. The others usually agree. */
const FILES_MAX = 16

/** For `explain`: describes the delimiters that are inferred for each CSV source. */
export async function inferredDelimiters(
  { nodes }: Plan,
  resolver: FileResolver,
  options: AbortOptions,
): Promise<Map<NodeId, string>> {
  const annotations = new Map<NodeId, string>()
  for (const [id, node] of nodes.entries()) {
    if (node.op !== 'files' || node.read.kind !== 'builtin' || node.read.name !== 'readCsv') continue
    const [csv = {}] = (node.read.args ?? []) as [CsvOptions?]
    if (csv.header !== true || csv.delimiter !== undefined) continue
    const found = new Map<string, string[]>()
    for (const file of node.files.slice(0, FILES_MAX)) {
      options.signal?.throwIfAborted()
      // The reader reports any error in the file.
      const delimiter = await csvDelimiter(requesterInput(file, resolver, options), csv).catch(
        () => undefined,
      )
      if (delimiter !== undefined) found.set(delimiter, [...(found.get(delimiter) ?? []), file.path])
    }
    annotations.set(id, describe(found, node.files.length))
  }
  return annotations
}

function describe(found: ReadonlyMap<string, readonly string[]>, files: number): string {
  const kinds = [...found].map(([delimiter, paths]) => {
    const where = found.size === 1 ? '' : ` in ${paths.length === 1 ? paths[0]! : `${paths.length} files`}`
    return `${JSON.stringify(delimiter)}${where}`
  })
  if (kinds.length === 0) return ''
  return `values separated by ${kinds.join(', ')}${files > FILES_MAX ? ` (first ${FILES_MAX} files)` : ''}`
}
