import { z } from 'zod'
import { message } from '../../base/index.ts'

/** Without a dot, which the user names of tokens have. PostgreSQL's names have at most 63 bytes. */
export const READER_NAME = /^[a-z][a-z\d_-]{0,62}$/
export const PATTERNS_MAX = 200
/** 24 days, about the longest delay of a timer. */
export const TIMEOUT_MAX_MS = 24 * 86_400_000

const digest = z.base64().length(44)

/** What checks a password without revealing it: the keys of SCRAM-SHA-256, and a hash for HTTP. All are base64. */
const verifier = z.object({
  salt: z.base64().max(64),
  storedKey: digest,
  serverKey: digest,
  passwordHash: digest,
})
export type Verifier = z.infer<typeof verifier>

const listedReader = z.object({
  name: z.string().regex(READER_NAME),
  /** The names of its tables and views, with `*` and `?`. */
  tables: z.array(z.string().min(1).max(200)).max(PATTERNS_MAX),
  /** How long one of its queries may hold a slot. @default no limit */
  timeoutMs: z.int().min(1).max(TIMEOUT_MAX_MS).exactOptional(),
})
export type ListedReader = z.infer<typeof listedReader>

export const readerSchema = listedReader.extend({ verifier })
/** Somebody who may query some tables, and do nothing else. */
export type Reader = z.infer<typeof readerSchema>

/** All are idempotent. */
export const readersCommand = z.discriminatedUnion('type', [
  z.object({ type: z.literal('add-reader'), reader: readerSchema.omit({ timeoutMs: true }) }),
  // Both types remain, because stored logs have them.
  z.object({ type: z.literal('add-reader-with-timeout'), reader: readerSchema }),
  z.object({ type: z.literal('remove-reader'), name: z.string().max(63) }),
])
export type ReadersCommand = z.infer<typeof readersCommand>

export const changeReaders = message({
  name: 'node.readers.change',
  from: 'everyone',
  request: readersCommand,
  reply: z.object({}),
})

/** A page of the readers, sorted by name, and without their verifiers. The last page is empty. */
export const listReaders = message({
  name: 'node.readers.list',
  from: 'everyone',
  request: z.object({ after: z.string().max(63) }),
  reply: z.object({ readers: z.array(listedReader) }),
})
