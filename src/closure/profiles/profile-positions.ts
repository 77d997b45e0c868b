import { scriptPath, type CpuProfile } from '../../base/process/cpu-profile.ts'
import { originalPosition } from '../stack-frames.ts'
import { withInlinedFunctions } from './inlined-functions.ts'

/** Gives the functions of this thread's profile, inlined ones too, the positions that the user wrote. */
export function withOriginalPositions(recorded: CpuProfile): CpuProfile {
  const profile = withInlinedFunctions(recorded)
  const nodes = profile.nodes.map(node => {
    const { url, lineNumber, columnNumber } = node.callFrame
    const at = { line: lineNumber + 1, column: columnNumber + 1 }
    // The inspector turns the path of a script into a URL.
    const original =
      originalPosition({ file: url, ...at }) ?? originalPosition({ file: scriptPath(url), ...at })
    if (original === undefined) return node
    const position = { url: original.file, lineNumber: original.line - 1, columnNumber: original.column - 1 }
    // Its ticks are counted by compiled line.
    return { ...node, callFrame: { ...node.callFrame, ...position }, positionTicks: undefined }
  })
  return { ...profile, nodes }
}
