import { z } from 'zod'
import { message } from '../../base/index.ts'

const count = z.int().nonnegative()

/** The JSON list that begins a `findFiles` reply, compiled as it may be long. `packed` marks an unsplittable file. */
export const foundList = z.compile(
  z.array(
    z.object({
      path: z.string(),
      fileId: z.string(),
      cut: z.enum(['lines', 'csv', 'binary']),
      packed: z.boolean(),
      midLine: count.exactOptional(),
      blocks: z.array(z.object({ blockId: z.string(), bytes: count })),
      holders: z.array(z.array(z.string())),
      /** The sizes of the file's head and tail samples, which follow the list in file order. */
      headBytes: count,
      tailBytes: count,
    }),
  ),
)

/** The most skipped paths in a reply. A warning names only a few. */
export const SKIPPED_MAX = 32

/** Returns all that a dataset or query needs to know about the files of a path, behind one read barrier. */
export const findFiles = message({
  name: 'node.files.find',
  from: 'everyone',
  request: z.object({
    /** A file, a directory or a pattern. */
    path: z.string(),
    /** Files with at most this many blocks are not probed for compression. */
    undividedBlocks: count,
    /** Adds the first bytes of text, and the last ones of Parquet. */
    isSampled: z.boolean(),
    /** The version of an earlier reply. If it is current, no file is read: no samples, and `packed` is false. */
    known: z.string().max(64).exactOptional(),
  }),
  reply: z.object({
    version: z.string().max(64),
    listBytes: count,
    /** The first hidden paths that may hold data. */
    skipped: z.array(z.string()).max(SKIPPED_MAX).exactOptional(),
  }),
})
