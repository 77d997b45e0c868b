import { isAbsolute } from 'node:path'
import { pathToFileURL } from 'node:url'
import { setBounded } from '../../base/maps.ts'
import type { CallFrame, CpuProfile, ProfileNode } from '../../base/process/cpu-profile.ts'
import { GENERATED_FILE } from '../../rows/codec/generated-function.ts'
import type { SourceLocation } from '../closure-graph.ts'

/**
 * V8 counts the time of a function that it has inlined into a generated loop as the loop's own. It does count that time
 * by line, though without the file. A loop is all in line 1, so other lines identify the functions that it calls.
 */

/** Beyond this number, the functions of the pipeline that was registered first are forgotten. */
const PIPELINES_MAX = 1_000

interface Candidate {
  callFrame: CallFrame
  lastLine: number
}

/** By the name of the pipeline, and then by position. */
const pipelines = new Map<string, Map<string, Candidate>>()

/** Notes a function that the loops of a pipeline may call. @param location The start of its text, in its script. */
export function registerInlinable(
  pipeline: string,
  { name, source, location }: { name: string; source: string; location: SourceLocation },
): void {
  const { file, line, column } = location
  const candidates = pipelines.get(pipeline) ?? new Map<string, Candidate>()
  setBounded(pipelines, pipeline, candidates, PIPELINES_MAX)
  const key = `${file}:${line}:${column}`
  if (candidates.has(key)) return
  const url = isAbsolute(file) ? pathToFileURL(file).href : file
  candidates.set(key, {
    callFrame: { functionName: name, scriptId: '0', url, lineNumber: line - 1, columnNumber: column - 1 },
    lastLine: line + source.split('\n').length - 1,
  })
}

/** Moves the samples of inlined functions from the loops of this thread's profile to nodes of their own. */
export function withInlinedFunctions(profile: CpuProfile): CpuProfile {
  let lastId = profile.nodes.reduce((max, { id }) => Math.max(max, id), 0)
  /** For each loop, the nodes that get its next samples. V8 does not say which sample was in which line. */
  const heirs = new Map<number, number[]>()
  const nodes = profile.nodes.flatMap((node): ProfileNode[] => {
    const inlined = [...inlinedTicks(node)].map(([callFrame, hitCount]) => ({
      id: ++lastId,
      callFrame,
      hitCount,
    }))
    if (inlined.length === 0) return [node]
    const ids = inlined.flatMap(({ id, hitCount }) => Array.from({ length: hitCount }, () => id))
    heirs.set(node.id, ids)
    const children = [...(node.children ?? []), ...inlined.map(({ id }) => id)]
    const hitCount = Math.max(0, (node.hitCount ?? 0) - ids.length)
    return [{ ...node, children, hitCount, positionTicks: undefined }, ...inlined]
  })
  return { ...profile, nodes, samples: profile.samples?.map(id => heirs.get(id)?.pop() ?? id) }
}

function inlinedTicks({ callFrame: { url }, positionTicks = [] }: ProfileNode): Map<CallFrame, number> {
  const ticksOf = new Map<CallFrame, number>()
  if (!url.startsWith(GENERATED_FILE)) return ticksOf
  // The names of a pipeline's further loops and of its wrappers have a suffix.
  const pipeline = url.slice(GENERATED_FILE.length).replace(/[# ].*/, '')
  const candidates = [...(pipelines.get(pipeline)?.values() ?? [])]
  for (const { line, ticks } of positionTicks) {
    const frame = line === 1 ? undefined : innermostAt(line, candidates)
    if (frame !== undefined) ticksOf.set(frame, (ticksOf.get(frame) ?? 0) + ticks)
  }
  return ticksOf
}

/** Undefined if functions of several files have that line. */
function innermostAt(line: number, candidates: readonly Candidate[]): CallFrame | undefined {
  const [innermost, ...others] = candidates
    .filter(({ callFrame, lastLine }) => callFrame.lineNumber < line && line <= lastLine)
    .map(({ callFrame }) => callFrame)
    .sort((a, b) => b.lineNumber - a.lineNumber)
  return others.every(({ url }) => url === innermost?.url) ? innermost : undefined
}
