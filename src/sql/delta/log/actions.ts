import { z } from 'zod'
import { badContent } from '../../../base/content/bad-content.ts'

/**
 * Parses the actions of a Delta log. Guarantees that a commit is not empty and that each known action matches its
 * schema. Optional fields that are null become undefined, and unknown actions and fields are dropped.
 */

function optional<T>(type: z.ZodType<T>): z.ZodOptional<z.ZodType<T | undefined>> {
  return type
    .nullish()
    .transform(value => value ?? undefined)
    .optional()
}

/** Checkpoints yield bigints. Transaction versions may exceed 2^53, but are never used in arithmetic. */
const integer = z.union([z.number().refine(Number.isInteger), z.bigint().transform(Number)])
const count = integer.refine(value => value >= 0, 'a negative number')
const stringMap = z.record(z.string(), z.string().nullable())
const stringMapOrEmpty = stringMap.nullish().transform(given => given ?? {})

const deletionVector = z.object({
  storageType: z.string(),
  pathOrInlineDv: z.string(),
  offset: optional(count),
  sizeInBytes: count,
  /** The number of deleted rows. */
  cardinality: count,
})

const protocol = z.object({
  minReaderVersion: integer,
  minWriterVersion: integer,
  readerFeatures: optional(z.array(z.string())),
  writerFeatures: optional(z.array(z.string())),
})

const metadata = z.object({
  id: z.string(),
  name: optional(z.string()),
  description: optional(z.string()),
  format: z.object({ provider: z.string(), options: stringMapOrEmpty }),
  /** Delta Live Tables omits it from metadata that a later commit replaces. */
  schemaString: optional(z.string()).transform(given => given ?? ''),
  partitionColumns: z.array(z.string()),
  configuration: stringMapOrEmpty,
  createdTime: optional(integer),
})

const add = z.object({
  /** A URI, relative to the table. */
  path: z.string(),
  partitionValues: stringMapOrEmpty,
  size: integer,
  modificationTime: integer,
  dataChange: z.boolean(),
  /** JSON. */
  stats: optional(z.string()),
  tags: optional(stringMap),
  deletionVector: optional(deletionVector),
})

const remove = z.object({
  path: z.string(),
  dataChange: z.boolean(),
  deletionTimestamp: optional(integer),
  extendedFileMetadata: optional(z.boolean()),
  partitionValues: optional(stringMap),
  size: optional(integer),
  deletionVector: optional(deletionVector),
})

const txn = z.object({ appId: z.string(), version: integer, lastUpdated: optional(integer) })

// Compiled for speed: a checkpoint has one action per data file.
const action = z.compile(
  z.object({
    protocol: optional(protocol),
    metaData: optional(metadata),
    add: optional(add),
    remove: optional(remove),
    txn: optional(txn),
    /** In a V2 checkpoint: a file with more of its actions. */
    sidecar: optional(z.object({ path: z.string() })),
    commitInfo: z.unknown().optional(),
  }),
)

export type Protocol = z.output<typeof protocol>
export type Metadata = z.output<typeof metadata>
export type Add = z.output<typeof add> & {
  /** Never in the log. A table of changes has only those rows of the file that are in this vector. */
  onlyRows?: z.output<typeof deletionVector>
}
export type Remove = z.output<typeof remove>
export type Txn = z.output<typeof txn>
export type Action = z.output<typeof action>

/** The actions of a commit. @throws BAD_CONTENT, which names the line */
export function actionsOf(path: string, content: Uint8Array): Action[] {
  const actions = new TextDecoder()
    .decode(content)
    .split('\n')
    .flatMap((line, index) => {
      if (line.trim() === '') return []
      let parsed: unknown
      try {
        parsed = JSON.parse(line)
      } catch (error) {
        throw badContent(path, `line ${index + 1} of this Delta commit is not valid JSON`, error)
      }
      return checkedAction(parsed, path, `line ${index + 1}`)
    })
  if (actions.length === 0) throw badContent(path, 'this Delta commit is empty')
  return actions
}

/** @param place The action's position in its file, for the error. @throws BAD_CONTENT */
export function checkedAction(given: unknown, path: string, place: string): Action {
  const { data, error } = action.safeParse(given)
  if (data !== undefined) return data
  const { path: field, message } = error.issues[0]!
  throw badContent(path, `${place} is not a valid Delta action: ${[...field, message].join(': ')}`)
}
