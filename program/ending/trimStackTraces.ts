const ROOT = new URL("../..", import.meta.url).href;

function isOwnFrame(frame: NodeJS.CallSite): boolean {
  const file = frame.getFileName() ?? "";
  return file.startsWith(ROOT) && !file.startsWith(`${ROOT}node_modules/`);
}

/**
 * The SDK records `new Error().stack` for every promise and resource. This applies source maps only to real errors, and
 * gives our own resources no trace, because Pulumi would print it below the error of a failed step.
 *
 * @returns the function that undoes this
 */
export function trimStackTraces(): () => void {
  const original = Error.prepareStackTrace.bind(Error);
  const { prepareStackTrace } = Object.getOwnPropertyDescriptors(Error);
  Error.prepareStackTrace = (error, frames): unknown =>
    error.constructor === Error && error.message === ""
      ? ["Error", ...(frames.some(isOwnFrame) ? [] : frames.map(String))].join("\n    at ")
      : original(error, frames);
  return () => void Object.defineProperty(Error, "prepareStackTrace", prepareStackTrace);
}
