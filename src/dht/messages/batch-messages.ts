import { z } from 'zod'
import { message, type MessageType } from '../../base/index.ts'
import { BATCH_FILES_MAX } from '../config.ts'
import {
  asOf,
  consistency,
  ignoredCodes,
  session,
  type AsOf,
  type Consistency,
  type SessionSeq,
} from './message-fields.ts'

export interface BatchRequest<Request> {
  requests: Request[]
  /** The codes of the errors that do not end the batch. */
  ignored: string[]
  /** For changes. */
  session?: SessionSeq | undefined
  /** For reads. */
  consistency?: Consistency | undefined
}

export interface BatchReply<Reply> {
  /** One for each request up to the first that failed or did not fit; null for an ignored error. */
  replies: (Reply | null)[]
  asOf?: AsOf | undefined
}

/** The message that carries several requests of a type. Changes share one log entry, and reads one read barrier. */
export function batchOf<Request, Reply>(
  type: MessageType<Request, Reply>,
): MessageType<BatchRequest<Request>, BatchReply<Reply>> {
  const requests = z.array(type.request).max(BATCH_FILES_MAX)
  return message({
    name: `${type.name}.batch`,
    from: type.from,
    request: z.object({ requests, ignored: ignoredCodes, session, consistency }),
    reply: z.object({ replies: z.array(type.reply.nullable()).max(BATCH_FILES_MAX), asOf }),
  })
}
