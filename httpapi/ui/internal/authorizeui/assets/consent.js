// Shows the end of a consent in the person's time zone.

import { localize } from "../page/format.js";

localize();
