import type { z } from 'zod'
import type * as schema from './schema/plan-schema.ts'
import type { StoredFile } from './stored-file.ts'

/** How plans name objects in S3 and on web servers, and what tasks need to read them. */

export type S3Access = z.infer<typeof schema.s3Access>
export type RemoteAccess = NonNullable<z.infer<typeof schema.plan>['remote']>

export const REMOTE_BLOCK = 'remote:'

export function isRemoteBlock(blockId: string): boolean {
  return blockId.startsWith(REMOTE_BLOCK)
}

export function isRemoteFile({ blocks }: StoredFile): boolean {
  return isRemoteBlock(blocks[0]?.blockId ?? '')
}

export function isS3Path(path: string): boolean {
  return /^s3a?:\/\//i.test(path)
}

export function isWebPath(path: string): boolean {
  return /^https?:\/\//i.test(path)
}

export function isRemotePath(path: string): boolean {
  return isS3Path(path) || isWebPath(path)
}

/** A path without its password and query, which may be a signature. Other paths than URLs stay as they are. */
export function shownPath(path: string): string {
  if (isS3Path(path)) return path.replace(/(?<=^\w+:\/\/)[^/:]*:[^@]*@/, '')
  return isWebPath(path) ? path.replace(/[?#][^]*/, '').replace(/(?<=^\w+:\/\/)[^/]*@/, '') : path
}

/** A text with `shownPath` of each web address in it. */
export function withShownPaths(text: string): string {
  return text.replaceAll(/https?:\/\/[^\s'"]+/gi, shownPath)
}
