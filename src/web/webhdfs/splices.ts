import { hasCode, type ErrorCode } from '../../base/index.ts'
import { json, type Answer } from '../route.ts'
import type { Call } from './call.ts'
import { invalidParameter } from './parameters.ts'
import { remoteException } from './remote-exception.ts'

export async function concat({ fs, path, query, signal }: Call): Promise<Answer> {
  const sources = query.required('sources').split(',')
  return await answerOf(fs.concat(path, sources, { signal }), 'INVALID_PATH', {})
}

/** HDFS answers false while it still recovers the last block. Here the file is ready at once. */
export async function truncate({ fs, path, query, signal }: Call): Promise<Answer> {
  const length = query.integer('newlength')
  if (length === undefined) throw invalidParameter('newlength', 'it is missing')
  const options = { skipTrash: query.flag('skiptrash'), signal }
  const cutting = fs.truncate(path, Math.min(length, Number.MAX_SAFE_INTEGER), options)
  return await answerOf(cutting, 'CONFIG_INVALID', json({ boolean: true }))
}

/** @param broken the code for a broken rule of the operation, for which HDFS has an exception of its own */
async function answerOf(work: Promise<unknown>, broken: ErrorCode, answer: Answer): Promise<Answer> {
  try {
    await work
    return answer
  } catch (error) {
    if (!hasCode(error, broken)) throw error
    return remoteException('HadoopIllegalArgumentException', error.message)
  }
}
