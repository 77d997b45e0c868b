import { isPattern } from './glob.ts'

/** Which files the readers of a directory or pattern skip, and which of those a user may miss. */

/** What Shoal, Hadoop, Spark and others keep beside data. Users expect names with a leading dot to be skipped. */
const NOT_DATA = [
  /^\./,
  /^_(?:SUCCESS|FAILED|FAILURE|DONE|READY|STARTED|COMMITTED)(?:$|[._-])/i,
  /^_(?:temporary|temp|tmp|attempts|shoal-claim|impala_insert_staging)(?:$|[._-])/,
  /^_(?:(?:common_|spark_)?metadata|(?:symlink_format_)?manifest|commit|view)(?:\.json)?$/,
  /^_(?:delta_log|change_data|checkpoints?|logs|\$folder\$|_MACOSX|_pycache__)$/,
  /\.(?:crc|md5|sha\d+|tmp|part|inprogress|_COPYING_)$/,
]

export interface SkipOptions {
  /**
   * Gets hidden files and directories that were skipped although they may hold data, spelled as found files are. With
   * `'secret'`, it gets a local key or the data of a peer.
   */
  onSkipped?: ((path: string, kind?: 'secret') => void) | undefined
}

/** Datasets skip these names, which other programs use for metadata files beside their data. */
export function isHidden(name: string): boolean {
  return /^[._]/.test(name)
}

/** Returns the segments of a match that can hide it: those from the first wildcard on, unless the pattern names a hidden one. */
export function wildcardNames(pattern: string): (match: string) => string[] {
  const names = pattern.split('/')
  const fixed = names.findIndex(isPattern)
  if (fixed < 0 || names.slice(fixed).some(isHidden)) return () => []
  return match => match.split('/').slice(fixed)
}

/** Whether to skip a path, which is then reported if it may hold data. @param names Its segments that the user has not named. */
export function skips(path: string, names: readonly string[], { onSkipped }: SkipOptions): boolean {
  if (!names.some(isHidden)) return false
  if (!names.some(name => NOT_DATA.some(sign => sign.test(name)))) onSkipped?.(path)
  return true
}
