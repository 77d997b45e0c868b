import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { fileURLToPath } from 'node:url'

const withSync = (names: string): string[] => names.split(' ').flatMap(name => [name, `${name}Sync`])

/** The functions of `node:fs` that read what their first argument names. */
export const PATH_READERS = withSync(
  'access createReadStream exists lstat open openAsBlob opendir readdir readFile realpath stat',
)
const WITH_TWO_PATHS = withSync('copyFile cp link rename')
export const PATH_WRITERS = [
  ...withSync('appendFile chmod createWriteStream mkdir mkdtemp rm rmdir truncate unlink utimes writeFile'),
  ...WITH_TWO_PATHS,
]

/**
 * Makes these functions of `node:fs` use other paths, for the rest of this thread's life. Native code is not affected.
 * @param redirect Also learns whether the call may change a file that is at this path.
 */
export function redirectPaths(
  names: readonly string[],
  redirect: (path: string, isChanged: boolean) => string,
): void {
  const redirected = (given: unknown, isChanged: boolean): unknown => {
    const path = given instanceof URL && given.protocol === 'file:' ? fileURLToPath(given) : given
    return typeof path === 'string' ? redirect(path, isChanged) : given
  }
  for (const holder of [fs, fs.promises]) {
    for (const name of names) {
      const original: unknown = Reflect.get(holder, name)
      if (typeof original !== 'function') continue
      const paths = WITH_TWO_PATHS.includes(name) ? 2 : 1
      const apply = (target: Function, self: unknown, args: unknown[]): unknown =>
        Reflect.apply(
          target,
          self,
          args.map((arg, at) => (at < paths ? redirected(arg, mayChange(name, at, args[1])) : arg)),
        )
      Reflect.set(holder, name, new Proxy(original, { apply }))
    }
  }
  syncBuiltinESMExports()
}

/** @param at The position of the path among the arguments. @param second The flags or options, if the function has any. */
function mayChange(name: string, at: number, second: unknown): boolean {
  if (PATH_WRITERS.includes(name)) return at > 0 || !/^(copyFile|cp|mkd)/.test(name)
  const flags: unknown = /^open(Sync)?$/.test(name) ? second : Reflect.get(Object(second), 'flag')
  if (typeof flags === 'number') return (flags & (fs.constants.O_WRONLY | fs.constants.O_RDWR)) !== 0
  return typeof flags === 'string' && /[wa+]/.test(flags)
}
