import type { Model } from './model.ts'
import type { Operation } from './operation.ts'

/** Content of each file by its path. */
type Files = ReadonlyMap<string, string>

/** In front of a path: what the append that has this file open will add. */
const OPEN = '\0open '

/**
 * Files with small contents, none at first; directories are taken for granted. Each operation names its file as `key`:
 *
 * - `create` content → null, or ALREADY_EXISTS: the put that refuses to overwrite
 * - `overwrite` content → null
 * - `append` content → null, or NOT_FOUND
 * - `concat` paths → null, or NOT_FOUND, or INVALID_PATH when one of these is empty
 * - `truncate` bytes → null, or NOT_FOUND, or CONFIG_INVALID when the file is shorter
 * - `delete` → null, or NOT_FOUND
 * - `rename` path → null, or NOT_FOUND, or ALREADY_EXISTS
 * - `replace` path → null, or NOT_FOUND: the rename that overwrites
 * - `read` → content, or NOT_FOUND
 * - `stat` → bytes of the content, or NOT_FOUND
 * - `list` of a directory → names of the files in it, or NOT_FOUND, which is like none
 *
 * Any other error says that nothing was changed, and nothing more. An append has two moments, as in HDFS: it opens the file
 * at its path, and later adds to that file, even if it was renamed. Files that an operation connects are checked together,
 * all others one by one. A list is checked against each such part by what it says about the part's files: that all parts
 * were so at one moment is not checked.
 */
export const namespaceModel: Model<Files> = {
  name: 'namespace',
  operations: [
    'create',
    'overwrite',
    'append',
    'concat',
    'truncate',
    'delete',
    'rename',
    'replace',
    'read',
    'stat',
    'list',
  ],
  init: () => new Map(),
  step(files, operation) {
    const { op, output } = operation
    if (op === 'list') return lists(files, operation) ? files : undefined
    if (output === null || 'ok' in output) return applied(files, operation)
    return explains(files, operation, output.error) ? files : undefined
  },
  fingerprint: files => JSON.stringify([...files].sort(([a], [b]) => (a < b ? -1 : 1))),
  split,
}

/** True for the operations whose input is content. */
export function isWrite(op: string): boolean {
  return op === 'create' || op === 'overwrite' || op === 'append'
}

/** The files that an operation concerns beside its key. */
export function otherPaths({ op, input }: Operation): string[] {
  return op === 'rename' || op === 'replace' || op === 'concat' ? [input].flat().map(textOf) : []
}

function explains(files: Files, operation: Operation, error: string): boolean {
  const { op, key, input } = operation
  const content = files.get(key)
  const sources = op === 'concat' ? otherPaths(operation).map(path => files.get(path)) : []
  if (error === 'NOT_FOUND' && op !== 'create' && op !== 'overwrite')
    return [content, ...sources].includes(undefined)
  if (error === 'ALREADY_EXISTS')
    return op === 'rename' ? files.has(textOf(input)) : op === 'create' && files.has(key)
  if (error === 'INVALID_PATH' && op === 'concat') return sources.includes('')
  if (error === 'CONFIG_INVALID' && op === 'truncate') return Buffer.byteLength(content ?? '') < Number(input)
  return true
}

function applied(files: Files, operation: Operation): Files | undefined {
  const { op, key, input, output } = operation
  const content = files.get(key)
  const text = textOf(input)
  if (op === 'overwrite') return changed(files, key, text)
  if (op === 'create') return content === undefined ? changed(files, key, text) : undefined
  if (op === 'append') return appended(files, text)
  if (op === 'read' || op === 'stat') return observes(op, content, output) ? files : undefined
  if (content === undefined) return undefined
  switch (op) {
    case 'open':
      return new Map(files).set(OPEN + key, text)
    case 'concat':
      return concatenated(files, key, otherPaths(operation))
    case 'truncate': {
      const bytes = Buffer.from(content)
      if (bytes.length === input) return files
      return bytes.length < Number(input)
        ? undefined
        : changed(files, key, bytes.toString('utf8', 0, Number(input)))
    }
    case 'rename':
    case 'replace': {
      if (op === 'rename' && files.has(text)) return undefined
      const next = changed(changed(files, key, undefined), text, content)
      const open = files.get(OPEN + key)
      return open === undefined ? next : next.set(OPEN + text, open)
    }
    default:
      return changed(files, key, undefined)
  }
}

/** An append that had the file open can no longer commit. */
function changed(files: Files, key: string, content: string | undefined): Map<string, string> {
  const next = new Map(files)
  next.delete(OPEN + key)
  if (content === undefined) next.delete(key)
  else next.set(key, content)
  return next
}

function appended(files: Files, text: string): Files | undefined {
  const [open] = files.entries().find(([key, value]) => key.startsWith(OPEN) && value === text) ?? []
  const path = open?.slice(OPEN.length)
  return path === undefined ? undefined : changed(files, path, `${files.get(path)}${text}`)
}

function concatenated(files: Files, target: string, sources: readonly string[]): Files | undefined {
  let next = files
  for (const source of sources) {
    const added = next.get(source) ?? ''
    if (added === '' || source === target) return undefined
    next = changed(changed(next, source, undefined), target, `${next.get(target)}${added}`)
  }
  return next
}

function observes(op: string, content: string | undefined, output: Operation['output']): boolean {
  // A read without a result constrains nothing.
  if (output === null || 'error' in output) return true
  if (content === undefined) return false
  return output.ok === (op === 'stat' ? Buffer.byteLength(content) : content)
}

/** After `split`, `input` has the paths of this part, and the output has those of them that were listed. */
function lists(files: Files, { input, output }: Operation): boolean {
  if (output === null || !Array.isArray(input)) return true
  if ('error' in output) return output.error !== 'NOT_FOUND' || !input.some(path => files.has(textOf(path)))
  const seen = new Set(Array.isArray(output.ok) ? output.ok : [])
  return input.every(path => files.has(textOf(path)) === seen.has(path))
}

function split(history: readonly Operation[]): Map<string, Operation[]> {
  const groups = new Groups()
  for (const operation of history) {
    const { op, key, output } = operation
    if (op !== 'list') groups.add(key)
    // Includes files that were never written, so that such a listing is a violation.
    else for (const name of namesIn(output)) groups.add(pathOf(key, name))
    for (const other of otherPaths(operation)) groups.join(key, other)
  }
  const parts = new Map<string, Operation[]>()
  for (const members of groups.all()) {
    const inPart = new Set(members)
    const operations: Operation[] = []
    for (const operation of history) {
      if (operation.op !== 'list') {
        if (inPart.has(operation.key)) operations.push(operation)
        continue
      }
      const about = members.filter(path => parentOf(path) === operation.key)
      if (about.length > 0 && operation.output !== null) operations.push(projected(operation, about))
    }
    parts.set(members.join(' '), maskUnreadWrites(operations).flatMap(moments))
  }
  return parts
}

function moments(operation: Operation): Operation[] {
  const { op, output } = operation
  return op === 'append' && (output === null || 'ok' in output)
    ? [{ ...operation, op: 'open' }, operation]
    : [operation]
}

/**
 * Zeroes the never-read bytes of writes with unknown outcome. That makes such writes equal, so the checker need not try
 * their permutations. After a truncate, a read may show only a prefix of a write.
 */
function maskUnreadWrites(part: readonly Operation[]): Operation[] {
  const seen = part
    .flatMap(({ op, output }) =>
      op === 'read' && output !== null && 'ok' in output ? [textOf(output.ok)] : [],
    )
    .join('\0')
  const isCut = part.some(({ op }) => op === 'truncate')
  return part.map(operation => {
    const text = textOf(operation.input)
    if (operation.output !== null || !isWrite(operation.op) || seen.includes(text)) return operation
    let prefix = isCut ? text : ''
    while (!seen.includes(prefix)) prefix = prefix.slice(0, -1)
    return { ...operation, input: prefix + '\0'.repeat(Buffer.byteLength(text) - Buffer.byteLength(prefix)) }
  })
}

function projected(list: Operation, about: string[]): Operation {
  const { key, output } = list
  if (output === null || 'error' in output) return { ...list, input: about }
  const seen = new Set(namesIn(output).map(name => pathOf(key, name)))
  return { ...list, input: about, output: { ok: about.filter(path => seen.has(path)) } }
}

function textOf(value: Operation['input']): string {
  return typeof value === 'string' ? value : JSON.stringify(value)
}

/** The names that a successful `list` has returned. */
export function namesIn(output: Operation['output']): string[] {
  return output !== null && 'ok' in output && Array.isArray(output.ok) ? output.ok.map(textOf) : []
}

function pathOf(directory: string, name: string): string {
  return directory === '/' ? `/${name}` : `${directory}/${name}`
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/')) || '/'
}

/** Union–find over paths. */
class Groups {
  readonly #parent = new Map<string, string>()

  add(path: string): void {
    if (!this.#parent.has(path)) this.#parent.set(path, path)
  }

  join(a: string, b: string): void {
    this.add(a)
    this.add(b)
    this.#parent.set(this.#root(a), this.#root(b))
  }

  all(): string[][] {
    return [...Map.groupBy(this.#parent.keys(), path => this.#root(path)).values()]
  }

  #root(path: string): string {
    let at = path
    for (let up = this.#parent.get(at)!; up !== at; up = this.#parent.get(at)!) at = up
    return at
  }
}
