import { z } from 'zod'
import { message } from '../../base/index.ts'

const count = z.int().nonnegative()

/** The list with which the body of a reply to `findFiles` begins, as JSON. Compiled, because it may be long. */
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
      /** So many of its first and of its last bytes follow the list, file after file. */
      headBytes: count,
      tailBytes: count,
    }),
  ),
)

/** All that a dataset or a query has to know of the files of a path, behind one read barrier. Peers of 0.2.0 do not know it. */
export const findFiles = message({
  name: 'node.files.find',
  from: 'everyone',
  request: z.object({
    /** A file, a directory or a pattern. */
    path: z.string(),
    /** Files of up to so many blocks are not read to tell whether they are packed. */
    undividedBlocks: count,
    /** Adds the first bytes of text, and the last ones of Parquet. */
    isSampled: z.boolean(),
    /** The version of an earlier reply. While it is current no file is read, and the list has no samples and nothing `packed`. */
    known: z.string().max(64).exactOptional(),
  }),
  reply: z.object({ version: z.string().max(64), listBytes: count }),
})
