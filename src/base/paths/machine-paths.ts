import path from 'node:path'
import { fileURLToPath } from 'node:url'

type PlatformPath = typeof path.posix

/**
 * Converts between the paths of Windows and those with slashes, which peers, archives and patterns use.
 *
 * A client sends paths as its system spells them, and the peer converts them with `portablePath`. The functions for the
 * client's own files take the rules of a system, so that tests can pass `path.win32`.
 */

/** `C:\` or `\\server\share\`, possibly in the long form `\\?\C:\` or `\\?\UNC\server\share\`. */
const DRIVE = /^(?:\\\\[?.]\\)?([a-z]:)(?:[\\/]|$)/i
const SHARE = /^\\\\(?:[?.]\\UNC\\)?([^\\/]+)[\\/]([^\\/]+)(?:[\\/]|$)/i

/** A drive as URLs have it: `/C:/data`. */
const DRIVE_AFTER_SLASH = /^\/([a-z]:)(?:[\\/]|$)/i

export function isWindows(system: PlatformPath = path): boolean {
  return system.sep === '\\'
}

/** Whether a path is an absolute one of Windows. Those of other systems begin with a slash. */
export function isWindowsPath(file: string): boolean {
  return DRIVE.test(file) || SHARE.test(file)
}

/**
 * An absolute path of any system, below one root: `c:\a` is `/C:/a`, and `\\server\share\a` is `/UNC/server/share/a`.
 * The root gets one case, because programs on Windows meet it in several. Other paths stay as they are.
 */
export function portablePath(file: string): string {
  const drive = DRIVE.exec(file)
  const match = drive ?? SHARE.exec(file)
  if (match === null) return file
  const root = match.slice(1).join('/')
  const names = file.slice(match[0].length).split(/[\\/]/)
  const top = drive === null ? `/UNC/${root.toLowerCase()}` : `/${root.toUpperCase()}`
  return [top, ...names.filter(name => name !== '')].join('/')
}

/** A path that is relative to a folder on any system, with slashes. */
export function portableBelow(folder: string, relative: string): string {
  return isWindowsPath(folder) ? slashed(relative, path.win32) : relative
}

/** The path that a `file:` URL meant on the system that made it. */
export function pathAtOrigin(url: string): string {
  const { host, pathname } = new URL(url)
  return fileURLToPath(url, { windows: host !== '' || DRIVE_AFTER_SLASH.test(pathname) })
}

/** Writes the separators of a local path as slashes. Outside Windows, a backslash is part of a name. */
export function slashed(file: string, system: PlatformPath = path): string {
  return isWindows(system) ? file.replaceAll('\\', '/') : file
}

/** On Windows, `/C:/data` stands for `C:/data`. */
export function withoutSlashBeforeDrive(file: string, system: PlatformPath = path): string {
  return isWindows(system) ? file.replace(DRIVE_AFTER_SLASH, '$1/') : file
}

/**
 * The local path for what follows `file://`, still percent-encoded.
 * @returns undefined if it names another machine, which only Windows can read
 */
export function pathAfterSlashes(rest: string, system: PlatformPath = path): string | undefined {
  const local = rest.replace(/^localhost(?=\/)/i, '')
  if (local.startsWith('/')) return withoutSlashBeforeDrive(local, system)
  if (!isWindows(system) || local === '') return undefined
  return DRIVE.test(local) ? local : `//${local}`
}

/** The backslashes of a Windows pattern that are separators: all but those that keep `[]{},` from being special. */
const SEPARATOR = /\\(?![[\]{},])|\\(?=\[[^\\/\]]*\]|\{[^\\/}]*\})/g

/**
 * Writes the separators of a local pattern as slashes, so that each remaining backslash is an escape. No name on
 * Windows has `*`, `?` or `\`, so these need none, and `\[` or `\{` escapes only if no plain bracket closes it.
 */
export function slashedPattern(pattern: string, system: PlatformPath = path): string {
  if (!isWindows(system)) return pattern
  // `escapeGlob` doubles separators. Two stay at the start, where they name a share.
  return pattern.replaceAll(SEPARATOR, '/').replaceAll(/(?<=[^/]\/|^\/\/)\/+/g, '')
}

/** As `slashedPattern`, for the path of a reader, which is local only if it begins with `file:`. */
export function slashedSource(source: string, system: PlatformPath = path): string {
  const scheme = /^file:\/*/i.exec(source)?.[0]
  return scheme === undefined ? source : scheme + slashedPattern(source.slice(scheme.length), system)
}

/**
 * Makes a local path or pattern absolute, in the form `/C:/data` on Windows. Both arguments have slashes.
 * @returns undefined for a path on a network share
 */
export function rootedPath(cwd: string, file: string, system: PlatformPath = path): string | undefined {
  if (!isWindows(system)) return path.posix.join(file.startsWith('/') ? '/' : cwd, file)
  const local = withoutSlashBeforeDrive(file, system)
  const base = local.startsWith('/') ? system.parse(cwd).root : cwd
  const whole = DRIVE.test(local) || local.startsWith('//') ? local : `${base}/${local}`
  if (!DRIVE.test(whole)) return undefined
  return `/${whole.slice(0, 2).toUpperCase()}${path.posix.normalize(`/${whole.slice(2)}`)}`
}

/** A character that the system does not allow in names. On Windows, `..\a` or `a:b` would lead to another file. */
export function forbiddenCharacter(name: string, system: PlatformPath = path): string | undefined {
  return isWindows(system) ? /[<>:"\\|?*]|(?=\p{ASCII})\p{Cc}/u.exec(name)?.[0] : undefined
}
