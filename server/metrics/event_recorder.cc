// EventRecorder has moved to server/logging. This file goes away with its target.
