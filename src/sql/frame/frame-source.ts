/** Where the rows of a DataFrame come from. Only the code that runs a DataFrame knows what it stands for. */
export interface FrameSource {
  /** What the query and its plan call it. */
  name: string
}
