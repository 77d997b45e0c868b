import { readFileSync } from 'node:fs'
import { findSourceMap, SourceMap } from 'node:module'
import { basename } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { crc32 } from 'node:zlib'
import { orUndefined } from '../base/fallbacks.ts'
import type { SourceLocation } from './closure-graph.ts'
import { registerPositions, type PositionMap } from './stack-frames.ts'

const MAP_COMMENT = /^\/\/# sourceMappingURL=(\S+)\s*$/gm
const INLINE = 'data:application/json;base64,'

/** A source map may consist of other maps. */
interface IndexMap {
  sources?: string[]
  sections?: { map: IndexMap }[]
}

/**
 * Reads the source map of a file.
 * @param reference A `data:` URL, or one relative to the file.
 * @returns undefined if it is missing or malformed, as Node then ignores it too
 */
export function readSourceMap(file: string, reference: string): PositionMap | undefined {
  try {
    const url = new URL(reference, pathToFileURL(file))
    const isInline = url.protocol === 'data:'
    const json = isInline ? Buffer.from(reference.replace(/^.*?,/, ''), 'base64') : readFileSync(url)
    const map = new SourceMap(JSON.parse(json.toString()))
    const base = isInline ? pathToFileURL(file) : url
    const root = (map.payload.sourceRoot ?? '').replace(/[^/]$/, '$&/')
    return (line, column) => {
      const entry = map.findEntry(line - 1, column - 1)
      if (!('originalSource' in entry) || typeof entry.originalSource !== 'string') return undefined
      const source = URL.parse(root + entry.originalSource, base.href)
      const path = source?.href.startsWith('file:///') ? fileURLToPath(source) : entry.originalSource
      return { file: path, line: entry.originalLine + 1, column: entry.originalColumn + 1 }
    }
  } catch {
    return undefined
  }
}

function referenceIn(text: string): string | undefined {
  return [...text.matchAll(MAP_COMMENT)].at(-1)?.[1]
}

export function sourceMapIn(file: string, text: string): PositionMap | undefined {
  const reference = referenceIn(text)
  return reference === undefined ? undefined : readSourceMap(file, reference)
}

/** The URLs of the files that were compiled into a bundle. Empty unless it names a readable map in a file. */
export function sourcesIn(file: string, text: string): string[] {
  const reference = referenceIn(text)
  if (reference === undefined) return []
  const url = new URL(reference, pathToFileURL(file))
  const sourcesOf = ({ sources = [], sections = [] }: IndexMap): string[] => [
    ...sources.map(source => new URL(source, url).href),
    ...sections.flatMap(({ map }) => sourcesOf(map)),
  ]
  return orUndefined(() => sourcesOf(JSON.parse(readFileSync(url, 'utf8')))) ?? []
}

/** Appends the map that a module names, because workers do not have that file. */
export function withInlineMap(file: string, text: string): string {
  const reference = referenceIn(text)
  if (reference === undefined || reference.startsWith('data:')) return text
  const json = orUndefined(() => readFileSync(new URL(reference, pathToFileURL(file)), 'utf8'))
  return json === undefined ? text : withSourceMap(text, json)
}

export function withSourceMap(text: string, json: string): string {
  return `${text}\n//# sourceMappingURL=${INLINE}${Buffer.from(json).toString('base64')}`
}

/** Formats a position as "lib.ts:3", applying the source map that the text names. */
export function placeIn(text: string, at: SourceLocation): string {
  const { file, line } = sourceMapIn(at.file, text)?.(at.line, at.column) ?? at
  return `${basename(file)}:${line}`
}

/**
 * The part of a source map that covers one function, as text: the original file, and for each word a line with its
 * compiled and its original position.
 */
export function functionMap(source: string, start: SourceLocation, map: PositionMap): string | undefined {
  const file = map(start.line, start.column)?.file
  const entries = source.split('\n').flatMap((text, i) =>
    [...text.matchAll(/[\w$]+/g)].flatMap(({ index }) => {
      const [line, column] = [start.line + i, index + (i === 0 ? start.column : 1)]
      const original = map(line, column)
      return original && original.file === file ? `${line} ${column} ${original.line} ${original.column}` : []
    }),
  )
  return file === undefined ? undefined : [file, ...entries].join('\n')
}

/**
 * Applies a result of `functionMap` to stack traces.
 * @returns The name to compile the function under. It is unique, since a worker may run several versions of one file.
 */
export function registerFunctionMap(compiledFile: string, text: string): string {
  // For local tasks, Node may have the map already.
  if (findSourceMap(compiledFile) !== undefined) return compiledFile
  const name = `${compiledFile}?${crc32(text).toString(36)}`
  registerPositions(name, positionsIn(text))
  return name
}

/** Decodes a result of `functionMap`. */
export function positionsIn(text: string): (line: number, column: number) => SourceLocation {
  return (line, column) => {
    const [file = '', ...lines] = text.split('\n')
    const entries = lines.map(entry => entry.split(' ').map(Number))
    const found = entries.findLast(([at = 0, from = 0]) => at < line || (at === line && from <= column))
    const [, , originalLine = 1, originalColumn = 1] = found ?? entries[0] ?? []
    return { file, line: originalLine, column: originalColumn }
  }
}
