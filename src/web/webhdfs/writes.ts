import { ignoring, ShoalError } from '../../base/index.ts'
import { WEBHDFS } from '../config.ts'
import type { Reply } from '../route.ts'
import { planAttributes, wantedAttributes } from './attributes.ts'
import type { Call } from './call.ts'
import { fileOf } from './file-status.ts'
import { fileUri, isDataRequest, redirectToData } from './data-redirect.ts'

/** The file becomes visible when its last byte is stored, or not at all. */
export async function create(call: Call): Promise<Reply> {
  const { fs, path, query, signal, context } = call
  const overwrite = query.flag('overwrite') || /\boverwrite\b/i.test(query.text('createflag') ?? '')
  const parents = query.flag('createparent', true)
  const partitionBytes = query.integer('blocksize', WEBHDFS.blockBytesMin, WEBHDFS.blockBytesMax)
  const { replication } = query
  if (!isDataRequest(call)) {
    // Validate before the redirect, because most clients read no response until they have sent the whole body.
    wantedAttributes(call, 'file')
    if ((await fileOf(call).catch(ignoring('NOT_FOUND'))) !== undefined && !overwrite)
      throw new ShoalError('ALREADY_EXISTS', { path }, `${path} already exists; overwrite=true replaces it`)
    return redirectToData(call, 'CREATE')
  }
  const setAttributes = await planAttributes(call, 'file')
  await fs.put(path, context.body, {
    overwrite,
    parents,
    ...(partitionBytes !== undefined && { partitionBytes }),
    ...(replication !== undefined && { replication }),
    signal,
  })
  await setAttributes()
  return { status: 201, headers: { location: fileUri(call) } }
}

/** The redirect URL may be reused, as fsspec does for each of its buffers. */
export async function append(call: Call): Promise<Reply> {
  const { fs, path, signal, context } = call
  // An append of nothing needs no lease.
  const hasBytes = isDataRequest(call) && context.request.headers['content-length'] !== '0'
  if (hasBytes) await fs.append(path, context.body, { signal })
  else await fileOf(call)
  return isDataRequest(call) ? {} : redirectToData(call, 'APPEND')
}
