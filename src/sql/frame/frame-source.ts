/** Where the rows of a DataFrame come from. */
export interface FrameSource {
  kind: string
}
