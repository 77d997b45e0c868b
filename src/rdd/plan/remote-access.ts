/** How plans name objects in S3 and on web servers, and what tasks need to read them. */

export interface S3Credentials {
  accessKeyId: string
  secretAccessKey: string
  sessionToken?: string
}

export interface S3Access {
  /** Absent for AWS itself. */
  endpoint?: string
  region: string
  /** Absent: those of the process that sends the request. Only such a plan may be stored. */
  credentials?: S3Credentials | 'anonymous'
}

/** Added to a plan that reads remote objects, each time it runs. */
export interface RemoteAccess {
  s3?: S3Access
  /** The URLs that have a query or a password, by block id. */
  urls: Record<string, string>
}

export const REMOTE_BLOCK = 'remote:'

export function isRemoteBlock(blockId: string): boolean {
  return blockId.startsWith(REMOTE_BLOCK)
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
