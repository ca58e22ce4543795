// Forms that make several changes.
import { ask, change, newKey, Refusal, transferTimeout } from "./api";
import { acceptWarnings } from "./outcome";
import type { PlannedRequest } from "./types";

/** Steps sends the changes of one form. After a failure the form can be sent again, and nothing is created twice. */
export class Steps {
  private state = new Map<string, { key: string; done?: boolean }>();
  private planned?: PlannedRequest[];
  /** copy is the path of the dry run that gets the requests instead of the cluster. */
  private copy?: string;
  /** warnings are those that the dry run has given, or that the user has accepted. */
  private warnings: string[] = [];

  /** plan returns the requests that make would send with these steps, and sends none. */
  async plan(make: (steps: Steps) => Promise<unknown>) {
    const trial = new Steps();
    trial.state = new Map(this.state);
    trial.planned = [];
    await make(trial);
    return trial.planned;
  }

  /** rehearse tries several steps in a dry run, so that their errors and questions come before the first change. */
  async rehearse(make: (steps: Steps) => Promise<unknown>) {
    // A step that has failed may still have been applied, and only the real request has the key that finds out.
    if ([...this.state.values()].some((step) => !step.done) || (await this.plan(make)).length < 2) return;
    const copy = await ask<{ id: string }>("POST", "/dry-runs", { timeout: transferTimeout }).catch(() => undefined);
    if (!copy) return; // the node is busy with another dry run, so each real step asks for itself
    const trial = new Steps();
    trial.state = structuredClone(this.state);
    trial.copy = `/dry-runs/${copy.id}`;
    await make(trial).finally(() => ask("DELETE", trial.copy!).catch(() => {})); // an idle dry run also ends
    if (trial.warnings.length) await acceptWarnings(trial.warnings);
    this.warnings = trial.warnings;
  }

  private async tryOnCopy(method: string, path: string, options: { body: unknown; etag?: null }) {
    const attempt = (confirmed: boolean) => ask(method, `${this.copy}/api/v1${path}`, { ...options, key: newKey(), confirmed });
    await attempt(false).catch((error) => {
      if (!error.problem?.warnings) throw error;
      this.warnings.push(...error.problem.warnings);
      return attempt(true);
    });
  }

  /** send keeps a step's idempotency key until the cluster has accepted or rejected the step. */
  async send(method: string, path: string, body: unknown) {
    const name = `${method} ${path}`;
    const step = this.state.get(name) ?? { key: newKey() };
    this.state.set(name, step);
    const creating = method === "PUT" && !step.done;
    try {
      const target = method === "PUT" && step.done ? `${path}?replace=true` : path;
      if (this.planned) {
        const content = body instanceof Blob ? { file: await body.text() } : { body };
        return void this.planned.push({ method, path: target, ...content } as PlannedRequest);
      }
      const options = { body, etag: creating ? null : undefined };
      if (this.copy) await this.tryOnCopy(method, target, options);
      else await change(method, target, { ...options, key: step.key, accepted: this.warnings });
      this.state.set(name, { key: newKey(), done: true });
    } catch (error) {
      if (error instanceof Refusal && error.decided) step.key = newKey();
      throw error;
    }
  }

  /** undoAll deletes the objects that these steps have created, the newest first. */
  async undoAll() {
    for (const name of [...this.state.keys()].reverse()) if (name.startsWith("PUT ")) await this.undo(name.slice(4));
  }

  /** undo deletes the object at path if these steps have created it. */
  async undo(path: string) {
    const name = `PUT ${path}`;
    const step = this.state.get(name);
    if (!step?.done || this.copy) return;
    await change("DELETE", path);
    this.state.delete(name);
  }
}
