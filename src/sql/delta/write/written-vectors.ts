import { z } from 'zod'
import type { WrittenFile } from '../../../rdd/plan/inputs/sink-chunks.ts'
import type { Add } from '../log/actions.ts'
import { vectorLocation } from '../log/deletion-vectors.ts'

const count = z.number().int().nonnegative()
const writtenVectors = z.object({
  /** The UUID in the name of their file. */
  id: z.uuid(),
  /** `path` is that of the data file. */
  vectors: z.array(z.object({ path: z.string(), offset: count, sizeBytes: count, cardinality: count })),
})

/** What a task reports of a file of deletion vectors, in place of statistics. */
export type WrittenVectors = z.output<typeof writtenVectors>

type Descriptor = NonNullable<Add['deletionVector']>

/** The new vector of each data file, by its path. The vectors' files must move to the table's root. */
export function descriptorsOf(files: readonly WrittenFile[]): Map<string, Descriptor> {
  const descriptors = new Map<string, Descriptor>()
  for (const { statistics } of files) {
    const { id, vectors } = writtenVectors.parse(JSON.parse(statistics.json))
    for (const { path, offset, sizeBytes, cardinality } of vectors)
      descriptors.set(path, { ...vectorLocation(id), offset, sizeInBytes: sizeBytes, cardinality })
  }
  return descriptors
}

/** The same data file with another vector. Its bounds may now be those of deleted rows, which other readers must know. */
export function withVector(add: Add, deletionVector: Descriptor): Add {
  // A double would round the bounds of long integers and decimals.
  const keepingDigits = (_key: string, value: unknown, { source }: { source?: string } = {}): unknown =>
    typeof value === 'number' && source !== undefined ? JSON.rawJSON(source) : value
  const stats = JSON.stringify({ ...JSON.parse(add.stats ?? '{}', keepingDigits), tightBounds: false })
  return { ...add, stats, deletionVector }
}
