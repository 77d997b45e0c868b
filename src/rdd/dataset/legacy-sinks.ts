import { builtin, type LineageStep } from '../lineage/lineage.ts'
import type { Sink } from '../lineage/saved-lineage.ts'

/**
 * The same sink with a last step that names each part file. Peers of 0.4.0 need this, because they stage only named
 * files. Delete it when `MESH_VERSION_MIN` is 4.
 */
export function withNamedParts(sink: Sink): Sink {
  if (sink.isNamed) return sink
  const asText: LineageStep = { op: 'stream', fn: builtin('textBytes', [], [null]) }
  const { steps, format } =
    sink.action === 'saveText' ? { steps: [asText], format: 'lines' as const } : sink.action
  // Unlike `namedPart`, this also writes the file of an empty partition.
  const naming: LineageStep = { op: 'stream', fn: builtin('namedTableFiles', [], [[], sink.suffix]) }
  return { ...sink, action: { steps: [...steps, naming], format }, isNamed: true }
}
