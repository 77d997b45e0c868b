import { hasCode, type ErrorCode } from '../../base/index.ts'
import { json, type Reply } from '../route.ts'
import type { Call } from './call.ts'
import { invalidParameter } from './parameters.ts'
import { remoteException } from './remote-exception.ts'

export async function concat({ fs, path, query, signal }: Call): Promise<Reply> {
  const sources = query.required('sources').split(',')
  return await replyAfter(fs.concat(path, sources, { signal }), 'INVALID_PATH', {})
}

/** HDFS answers false while it still recovers the last block. Here the file is ready at once. */
export async function truncate({ fs, path, query, signal }: Call): Promise<Reply> {
  const length = query.integer('newlength')
  if (length === undefined) throw invalidParameter('newlength', 'it is missing')
  const options = { skipTrash: query.flag('skiptrash'), signal }
  const cutting = fs.truncate(path, Math.min(length, Number.MAX_SAFE_INTEGER), options)
  return await replyAfter(cutting, 'CONFIG_INVALID', json({ boolean: true }))
}

/** @param broken the code of a violated precondition, for which HDFS has its own exception */
async function replyAfter(work: Promise<unknown>, broken: ErrorCode, reply: Reply): Promise<Reply> {
  try {
    await work
    return reply
  } catch (error) {
    if (!hasCode(error, broken)) throw error
    return remoteException('HadoopIllegalArgumentException', error.message)
  }
}
